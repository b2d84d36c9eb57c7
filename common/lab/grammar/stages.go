package grammar

import "fmt"

// The first stage that has each feature. From there on, nodes take more flags, and there are more commands.
const (
	FirstClient   = 1 // a client program
	FirstCluster  = 2 // several nodes
	FirstDurable  = 3 // data on disk, and a leader that the operator chooses
	FirstSession  = 4 // sessions, which make retries safe, and reads with a staleness bound
	FirstElection = 5 // elections
	FirstSnapshot = 6 // log compaction
	FirstMembers  = 7 // membership changes, and TLS
)

// Features names what a stage has, for the page.
func Features(stage int) []string {
	added := []string{
		FirstCluster:  "cluster",
		FirstDurable:  "log",
		FirstSession:  "sessions",
		FirstElection: "elections",
		FirstSnapshot: "snapshots",
		FirstMembers:  "members",
	}

	features := []string{"store"}
	for first := FirstCluster; first <= stage; first++ {
		features = append(features, added[first])
	}
	return features
}

// NotYet returns the error for something that a stage lacks, because it begins with stage first.
func NotYet(what string, first, stage int) error {
	return fmt.Errorf("%s needs stage %d or later; this is stage %d", what, first, stage)
}
