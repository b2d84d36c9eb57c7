from given import *


class Raft:
    """The consensus state of one node. Its attributes are up to you, but none may have the name of a method.

    given.py has all other types.
    """

    def __init__(self, options: Options, hard_state: HardState, entries: list[Entry]):
        """Starts a node as a follower.

        It continues with the state and log from its disk, which are empty for a new node. The entries have the indices
        1, 2, 3 and so on. In the last step, they begin right after options.snapshot.
        """

    def tick(self) -> None:
        """Is called at a fixed interval. All timeouts count ticks."""

    def step(self, m: Message) -> None:
        """Handles a message from another node. Each request gets a reply, in Ready.messages.

        To tell the kinds apart, ask isinstance(m.body, RequestVote) and so on.
        """

    def campaign(self) -> None:
        """Starts an election in a new term at once, as if the timer had run out. It has no effect on the leader."""

    def propose(self, command: str) -> tuple[int, int]:
        """Appends a command to the leader's log, and returns the entry's index and term.

        On any other node it changes nothing, and raises NotLeader.
        """
        return 0, 0

    def ready(self) -> Ready:
        """Returns what must be saved, sent and applied now, each thing once. It's called again until that's nothing."""
        return Ready()

    def status(self) -> Status:
        """Describes the node as it is now, even before the next ready. It changes nothing."""
        return Status()

    def entries(self, after: int) -> list[Entry]:
        """Returns the log's entries after an index, saved or not. entries(0) is the whole log.

        There are none after the last index, or after a higher one. Those that a snapshot has replaced are left out.
        """
        return []

    def read_index(self) -> tuple[int, int]:
        """Starts a linearizable read (§8, D§6.4), and returns (round, index).

        The index is commitIndex. The round is one of which no Ready has returned a message yet, and it goes to all
        followers without waiting for a tick. The caller reads its state machine once acked_round() >= round and it has
        applied the entry at index, if this node still leads the same term.

        It raises NotLeader on any other node, and NotReady until an entry of the leader's term is committed.
        """
        return 0, 0

    def acked_round(self) -> int:
        """Returns the latest round that a majority has acknowledged in this term, or 0 if this node isn't the leader.

        A reply acknowledges its round and all earlier ones, even if it's a rejection. The leader counts too, and has
        acknowledged every round that it has begun.
        """
        return 0

    def compact(self, snapshot: Snapshot) -> None:
        """Deletes the entries that a snapshot covers, and keeps the snapshot for followers that need them (§7).

        The caller has taken it of entries that ready has returned in committed, and has saved it. So ready doesn't
        return it. compact ignores a snapshot that's no newer than the one that the node has.
        """


if __name__ == "__main__":
    serve(Raft)
