package chronikapi

// The causes of a Trouble with a clock. DelayMs is how far the node's clock is ahead, and negative if it is behind.
const (
	TroubleClockWrong   = "clock-wrong"   // it differs from that of most nodes
	TroubleClocksDiffer = "clocks-differ" // it differs from that of Peer, and neither has a majority
)

// The causes for which a node deletes nothing by time. ReturnsInMs is the rest of the wait, or 0 if its end is unknown.
const (
	TroubleClockJumped = "clock-jumped" // its wall clock has jumped
	TroubleClockAlone  = "clock-alone"  // it cannot read the clock of another member
	TroubleLongOff     = "long-off"     // by its clock, it has started over a day after its last write
)
