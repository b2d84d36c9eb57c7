package core

// A Property must hold in every run.
type Property string

// The properties in Figure 3 of the paper.
const (
	// ElectionSafety: at most one leader can be elected in a term.
	ElectionSafety Property = "Election Safety"
	// LeaderAppendOnly: a leader never overwrites or deletes entries in its log.
	LeaderAppendOnly Property = "Leader Append-Only"
	// LogMatching: if two logs contain an entry with the same index and term, they're identical up to it.
	LogMatching Property = "Log Matching"
	// LeaderCompleteness: an entry committed in one term is in the logs of the leaders of all later terms.
	LeaderCompleteness Property = "Leader Completeness"
	// StateMachineSafety: no two nodes commit or apply different entries at the same index.
	StateMachineSafety Property = "State Machine Safety"
)

// What they depend on, and what clients rely on.
const (
	// Rules: each call of a core does what Figure 2 says. Package referee checks that.
	Rules Property = "Rules"
	// Durability: a committed entry is on the disks of a majority. Nodes that know the term in which it was committed
	// keep it.
	Durability Property = "Durability"
	// PersistBeforeSend: a crash can't take back anything that a message says.
	PersistBeforeSend Property = "Persist Before Send"
	// Persistence: once Ready has nothing more to do, its log in memory is the one on its disk.
	Persistence Property = "Persistence"
	// Monotonicity: a node's term, commit index and applied index never decrease.
	Monotonicity Property = "Monotonicity"
	// ApplyOrder: a node applies each committed entry once, in order.
	ApplyOrder Property = "Apply Order"
	// WriteOutcome: an acknowledged command is in the log once, in an order that agrees with real time. A rejected one
	// isn't. One with an unknown outcome is there at most once.
	WriteOutcome Property = "Write Outcome"
	// Linearizability: a read reflects everything that was acknowledged or read before it began.
	Linearizability Property = "Linearizability"
	// LatestConfiguration: a node uses the latest configuration in its log, committed or not.
	LatestConfiguration Property = "Latest Configuration"
	// StableLeadership: in a healthy cluster the leader stays. Removed nodes don't disturb it.
	StableLeadership Property = "Stable Leadership"
	// Convergence: once all faults have ended, all logs become identical.
	Convergence Property = "Convergence"
	// Liveness: once all faults have ended, something new is committed and can be read, unless too many disks are lost.
	Liveness Property = "Liveness"
	// NoPanic: no input makes a node panic.
	NoPanic Property = "No Panic"
	// Determinism: the same seed gives the same run.
	Determinism Property = "Determinism"
)
