package sim

// planeBugs are seeded bugs outside the core: in the controller, and in the code around the core.
type planeBugs uint64

const (
	bugUncleanElection       planeBugs = 1 << iota // R9: an ineligible replica is elected if no eligible one is left
	bugAlterAnyIncarnation                         // R6: the controller does not compare the broker epochs
	bugNoPartitionEpoch                            // R6: the controller does not compare the partition epoch
	bugWipedStaysISR                               // R8
	bugWipedStaysELR                               // R8
	bugMinKeepsELR                                 // R9: the ELR is kept when min.insync.replicas changes
	bugMaterialiseAbove                            // segments contain uncommitted records
	bugDuplicateAcked                              // R12: a duplicate does not wait for the high watermark
	bugSpeaksUnconfirmed                           // R18: a leader returns the end offset of its log without a confirmation
	bugConfirmedFromAnswer                         // R18: a confirmation is valid from the arrival of the answer
	bugLeaderReportsOldEnd                         // H11: a new leader reports its high watermark as the end at once
	bugFollowerReportsOldEnd                       // H11: a follower reports the high watermark that it has recovered as the end
	bugYieldsOnOldHeartbeats                       // H6: heartbeats from before a proposal to yield count
	bugYieldsWhileAllSlow                          // H8: a leader may yield although the commits of the voters are slow
	bugTruncateToHW                                // R2: a follower truncates its log to the high watermark on a new epoch
	bugStaleClears                                 // R6: a refusal for a stale partition epoch ends the proposal
	bugLeadsUnregistered                           // R7: a node leads although the image shows another incarnation as registered
	bugKeepsFormerLog                              // G3: a replica that is added again continues its former log
	bugCleansNewest                                // K3: the clean point passes the newest committed batch
	bugCleansUncommitted                           // K4: a follower compacts records above its high watermark
	bugDigestTombstones                            // K13: digests cover tombstones
	bugGapOverEpochs                               // K1: a gap covers records of two leader epochs
	bugCleanPointEarly                             // K8: the clean point is restored although the files were not replaced
	bugStartNotPushed                              // F1: a moved log start waits for the next record
	bugAdoptsUnchecked                             // F1: a follower adopts from a push that does not fit
	bugFullKeepsStart                              // F1: a full follower ignores the log start
	bugFullKeepsPoints                             // F1: a full follower ignores the points of compaction
	bugFullVerifiesAll                             // F1: records that found no space count as verified
	bugFullAcks                                    // F1: a part that found no space is not refused
	bugFullEndsStream                              // F1: a full follower ends the stream
	bugFullNeverReady                              // F1: no readiness follows the refusal
)

// planeBug is one line of the scorecard: a mutation of the core with the same name (internal/cluster/replica/core/testdata/mutations), or bugs of
// the world.
type planeBug struct {
	name    string
	world   planeBugs
	profile string
	seeds   int // maximum number of seeds to find the bug
}

// planeProfiles are event weights that make the conditions of certain bugs more likely. The rules must also hold under each of them.
var planeProfiles = map[string]func(w *plane){
	"crashes": func(w *plane) {
		w.weights[pvCrash], w.weights[pvStart], w.weights[pvRegister], w.weights[pvServe] = 25, 80, 120, 120
	},
	"fences": func(w *plane) { w.weights[pvFence], w.weights[pvServe], w.weights[pvApply] = 60, 150, 60 },
	"isr": func(w *plane) {
		w.perStep, w.weights[pvTick], w.weights[pvBreak], w.weights[pvCall], w.weights[pvDropCall] = 10, 200, 12, 60, 10
	},
	"wipes": func(w *plane) {
		w.min, w.weights[pvWipe], w.weights[pvMin], w.weights[pvLose], w.weights[pvFence] = 2, 4, 0, 0, 20
	},
	"losses":  func(w *plane) { w.weights[pvLose], w.weights[pvWipe], w.weights[pvFence] = 12, 0, 0 },
	"unclean": func(w *plane) { w.weights[pvUnclean], w.weights[pvFence], w.weights[pvCrash] = 20, 30, 15 },
	"min":     func(w *plane) { w.weights[pvMin], w.weights[pvFence], w.weights[pvServe] = 20, 30, 60 },
	"deletes": func(w *plane) { w.weights[pvStartMoves], w.weights[pvMaterialise], w.weights[pvFence] = 20, 20, 15 },
	"slow":    func(w *plane) { w.weights[pvApply], w.weights[pvSync], w.weights[pvFence] = 15, 40, 20 },
	"streams": func(w *plane) { w.weights[pvBreak], w.weights[pvDial], w.weights[pvProduce] = 25, 80, 150 },
	// Leaders fail and return while answers to them are in flight.
	"swaps": func(w *plane) {
		w.weights[pvHandOver], w.weights[pvFence], w.weights[pvServe], w.weights[pvApply] = 30, 60, 150, 150
		w.weights[pvHear], w.weights[pvProduce], w.weights[pvBreak], w.weights[pvCrash], w.weights[pvCut] = 60, 150, 0, 1, 0
	},
	// Nodes are wiped after they were measured and before they join the ISR.
	"measured": func(w *plane) {
		w.aimed, w.min, w.weights[pvWipe], w.weights[pvMin], w.weights[pvLose] = true, 2, 60, 0, 0
		w.weights[pvCall], w.weights[pvDropCall], w.weights[pvTick], w.weights[pvApply] = 15, 8, 100, 150
		w.weights[pvStart], w.weights[pvRegister], w.weights[pvServe], w.weights[pvFence] = 100, 150, 150, 60
	},
	// Wiped nodes return immediately, and pushes to them arrive late. The cluster has not been upgraded: otherwise a node also waits for the
	// producer table, and an acknowledgement of its former process does no harm.
	"returns": func(w *plane) {
		w.former, w.weights[pvClean], w.weights[pvRead], w.weights[pvStartMoves] = true, 0, 0, 0
		w.min, w.weights[pvWipe], w.weights[pvMin], w.weights[pvLose] = 2, 6, 0, 0
		w.weights[pvTick], w.weights[pvCall], w.weights[pvDial], w.weights[pvApply] = 250, 150, 150, 200
		w.weights[pvStart], w.weights[pvRegister], w.weights[pvServe], w.weights[pvFence] = 100, 150, 150, 60
		w.weights[pvTake], w.weights[pvBuild], w.weights[pvProduce] = 80, 80, 20
	},
	// ISRs change often, and leaders see the changes late.
	"stale": func(w *plane) {
		w.perStep, w.weights[pvApply], w.weights[pvTick], w.weights[pvCall], w.weights[pvProduce] = 5, 15, 40, 200, 150
		w.weights[pvTake], w.weights[pvFence], w.weights[pvServe] = 150, 20, 150
	},
	// Brokers have their leadership confirmed and are then cut off from the controller.
	"confirmed": func(w *plane) {
		w.perStep, w.weights[pvBeat], w.weights[pvAskEnd], w.weights[pvAway], w.weights[pvFence], w.weights[pvCrash] = 5, 600, 300, 8, 200, 1
		w.weights[pvApply] = 50
		w.weights[pvResign], w.weights[pvUnclean], w.weights[pvMin], w.weights[pvLose] = 0, 0, 0, 0
	},
	// Leaders change often, and followers have received little when they are proposed for the ISR.
	"begins": func(w *plane) {
		w.weights[pvTick], w.weights[pvCall], w.weights[pvFence], w.weights[pvServe], w.weights[pvApply] = 250, 200, 60, 150, 150
		w.weights[pvHear], w.weights[pvTake], w.weights[pvProduce] = 150, 150, 150
	},
	// Planned leader changes occur while producers write with acks=1.
	"hand-overs": func(w *plane) {
		w.weights[pvHandOver], w.weights[pvTick], w.weights[pvCall], w.weights[pvApply], w.weights[pvProduce] = 40, 200, 150, 150, 150
		w.weights[pvCrash], w.weights[pvFence] = min(w.weights[pvCrash], 1), min(w.weights[pvFence], 2)
	},
	// The same, but leaders see the outcome late.
	"late-hand-overs": func(w *plane) {
		w.perStep, w.weights[pvHandOver], w.weights[pvTick], w.weights[pvCall], w.weights[pvApply], w.weights[pvProduce] = 10, 40, 200, 40, 15, 150
		w.weights[pvCrash], w.weights[pvFence] = min(w.weights[pvCrash], 1), min(w.weights[pvFence], 2)
	},
	// Nodes stay down for long, so that replicas differ, and an operator elects unclean leaders.
	"unclean-command": func(w *plane) { w.longOutages(); w.weights[pvUnclean] = 60 },
	// The same, but the topic's setting elects them.
	"unclean-setting": func(w *plane) { w.longOutages(); w.weights[pvUnclean], w.weights[pvOutage] = 0, 300 },
	// Leaders are cut off from their followers, and see the outcome of their proposals late. A trial follows.
	"cut-offs": func(w *plane) {
		w.halfWorks()
		w.parts, w.perStep, w.weights[pvApply], w.weights[pvCrash], w.weights[pvFence] = 1, 20, 40, 1, 2
		w.half.yields = w.rng.IntN(8) > 0
	},
	// Leaders resign while their leadership is confirmed.
	"resignations": func(w *plane) {
		w.halfWorks()
		w.parts, w.perStep, w.weights[pvBeat], w.weights[pvAskEnd], w.weights[pvAway], w.weights[pvCrash] = 1, 1, 600, 300, 8, 1
		w.weights[pvResign], w.weights[pvLose], w.weights[pvWipe] = 0, 0, 0
	},
	// Replicas are added and removed.
	"moves": func(w *plane) {
		w.weights[pvMove], w.weights[pvTick], w.weights[pvCall], w.weights[pvApply], w.weights[pvServe] = 40, 200, 150, 150, 100
		w.weights[pvWipe], w.weights[pvLose], w.weights[pvMin], w.weights[pvUnclean], w.weights[pvResign] = 0, 0, 0, 0, 0
	},
	// Cleaners are fast, and leaders change.
	"compaction": func(w *plane) {
		w.weights[pvClean], w.weights[pvSync], w.weights[pvTick], w.weights[pvCall], w.weights[pvUnclean] = 200, 300, 100, 150, 0
		w.weights[pvFence], w.weights[pvServe], w.weights[pvApply] = 10, 100, 150
	},
	// The same with frequent changes of the leader, and producers that resend late.
	"compacted-swaps": func(w *plane) {
		w.weights[pvClean], w.weights[pvSync], w.weights[pvTick], w.weights[pvCall], w.weights[pvUnclean] = 200, 300, 150, 200, 0
		w.weights[pvFence], w.weights[pvServe], w.weights[pvApply], w.weights[pvRetry] = 40, 150, 200, 10
	},
	// All nodes run, and consumers are slow.
	"slow-readers": func(w *plane) {
		w.weights[pvClean], w.weights[pvProduce], w.weights[pvSync], w.weights[pvRead] = 300, 40, 400, 5
		for _, k := range []int{pvCrash, pvFence, pvResign, pvMin, pvUnclean, pvWipe, pvLose, pvStartMoves, pvIsolate, pvCut, pvBreak} {
			w.weights[k] = 0
		}
	},
	// Replicas are added and removed while cleaners run.
	"compacted-moves": func(w *plane) {
		w.weights[pvMove], w.weights[pvTick], w.weights[pvCall], w.weights[pvApply], w.weights[pvServe] = 20, 200, 150, 150, 100
		w.weights[pvWipe], w.weights[pvLose], w.weights[pvMin], w.weights[pvUnclean], w.weights[pvResign] = 0, 0, 0, 0, 0
		w.weights[pvClean], w.weights[pvSync] = 200, 300
	},
	// Followers run out of space while log starts move and leaders change, in some seeds uncleanly.
	"full-disks": func(w *plane) {
		if w.rng.IntN(4) == 0 {
			w.longOutages()
			w.weights[pvUnclean] = 60
		}
		w.weights[pvSpace], w.weights[pvStartMoves], w.weights[pvMaterialise], w.weights[pvClean] = 120, 10, 20, 4*w.weights[pvClean]
	},
	// Replicas are wiped while cleaners run.
	"compacted-wipes": func(w *plane) {
		w.min, w.weights[pvWipe], w.weights[pvMin], w.weights[pvLose], w.weights[pvUnclean] = 2, 5, 0, 0, 0
		w.weights[pvClean], w.weights[pvSync], w.weights[pvTick], w.weights[pvCall] = 200, 300, 100, 150
		w.weights[pvStart], w.weights[pvRegister], w.weights[pvServe], w.weights[pvFence], w.weights[pvApply] = 40, 150, 150, 20, 150
	},
}

// longOutages sets the weights under which partitions have no in-sync replica for a while.
func (w *plane) longOutages() {
	w.perStep, w.min = 5, 1
	w.weights[pvCrash], w.weights[pvStart], w.weights[pvFence], w.weights[pvRegister], w.weights[pvServe] = 20, 25, 80, 150, 80
	w.weights[pvApply], w.weights[pvDial], w.weights[pvTick], w.weights[pvCall] = 300, 100, 60, 100
	w.weights[pvWipe], w.weights[pvLose], w.weights[pvMin], w.weights[pvResign], w.weights[pvClean] = 0, 0, 0, 0, 0
}

// planeProfileNames are the profiles that successive seeds use.
var planeProfileNames = []string{"any", "crashes", "fences", "isr", "wipes", "losses", "unclean", "min", "deletes", "slow", "streams", "swaps", "measured",
	"returns", "stale", "begins", "hand-overs", "late-hand-overs", "confirmed", "moves", "cut-offs", "resignations",
	"compaction", "compacted-swaps", "slow-readers", "compacted-moves", "compacted-wipes", "unclean-command", "unclean-setting", "full-disks"}

// planeScorecard has one bug per rule of the data plane, which violates that rule.
var planeScorecard = []planeBug{
	{"shrink-assumed", 0, "isr", 4000},
	{"expand-not-counted", 0, "isr", 4000},
	{"truncate-to-hw", bugTruncateToHW, "any", 1000},
	{"no-epoch-check", 0, "any", 1000},
	{"ack-any-epoch", 0, "swaps", 4000},
	{"ack-any-incarnation", 0, "returns", 4000},
	{"alter-any-incarnation", bugAlterAnyIncarnation, "measured", 4000},
	{"no-partition-epoch-cas", bugNoPartitionEpoch, "isr", 20000},
	{"ack-before-fsync", 0, "any", 1000},
	{"hw-under-minisr", 0, "any", 1000},
	{"unclean-election", bugUncleanElection, "any", 1000},
	{"accept-old-leader", 0, "fences", 4000},
	{"wiped-stays-isr", bugWipedStaysISR, "wipes", 1000},
	{"wiped-stays-elr", bugWipedStaysELR, "wipes", 4000},
	{"alter-retry-refreshes-epochs", 0, "measured", 4000},
	{"leader-restart-same-epoch", bugLeadsUnregistered, "crashes", 1000},
	{"stream-ack-covers-refused", 0, "any", 4000},

	{"min-lowered-with-elr", bugMinKeepsELR, "min", 4000},
	{"materialise-above-hw", bugMaterialiseAbove, "deletes", 2000},
	{"lost-commit-stays-in-isr", 0, "losses", 2000},
	{"stale-refusal-ends-proposal", bugStaleClears, "stale", 4000},
	{"expand-below-start", 0, "begins", 4000},
	{"truncate-below-acked", 0, "fences", 8000},
	{"high-watermark-unverified", 0, "slow", 4000},
	{"hand-over-behind", 0, "hand-overs", 1000},
	{"hand-over-acks-alone", 0, "late-hand-overs", 4000},
	{"duplicate-acked-at-once", bugDuplicateAcked, "any", 1000},
	{"leader-reports-old-end", bugLeaderReportsOldEnd, "crashes", 1000},
	{"follower-reports-old-end", bugFollowerReportsOldEnd, "crashes", 1000},
	{"speaks-unconfirmed", bugSpeaksUnconfirmed, "confirmed", 1000},
	{"keeps-former-log", bugKeepsFormerLog, "compacted-moves", 4000},
	{"confirmed-from-the-answer", bugConfirmedFromAnswer, "confirmed", 4000},

	{"resigned-leader-speaks", 0, "resignations", 1000},
	{"cut-off-shrinks", 0, "cut-offs", 500},
	{"yields-at-once", 0, "cut-offs", 500},
	{"yields-before-version", 0, "cut-offs", 500},
	{"yield-acks-alone", 0, "cut-offs", 1000},
	{"refused-yield-repeats", 0, "cut-offs", 500},
	{"yield-counts-pauses", 0, "cut-offs", 500},
	{"slow-follower-stays", 0, "cut-offs", 500},
	{"slow-at-once", 0, "cut-offs", 500},
	{"slow-rejoins-caught-up", 0, "cut-offs", 500},
	{"slow-leaves-although-needed", 0, "cut-offs", 500},
	{"needed-kept-out", 0, "cut-offs", 500},
	{"probation-constant", 0, "cut-offs", 500},
	{"probation-outlives-restart", 0, "cut-offs", 500},
	{"slow-without-own-commits", 0, "cut-offs", 1000},
	{"slow-without-other-followers", 0, "cut-offs", 1000},
	{"yields-on-old-heartbeats", bugYieldsOnOldHeartbeats, "cut-offs", 500},
	{"yields-while-all-slow", bugYieldsWhileAllSlow, "cut-offs", 500},

	{"purge-without-followers", 0, "compaction", 8000},
	{"purge-counts-isr-only", 0, "compaction", 8000},
	{"purge-counts-unheard", 0, "compaction", 8000},
	{"purge-too-early", 0, "slow-readers", 8000},
	{"purge-inherited-unreached", 0, "compacted-swaps", 8000},
	{"verbatim-after-a-copy", 0, "compaction", 4000},
	{"joins-without-producers", 0, "compacted-swaps", 8000},
	{"producers-only-after-gaps", 0, "deletes", 8000},
	{"producers-too-early", 0, "compacted-swaps", 8000},
	{"cleans-newest", bugCleansNewest, "compaction", 4000},
	{"cleans-uncommitted", bugCleansUncommitted, "compaction", 8000},
	{"clean-point-early", bugCleanPointEarly, "compaction", 4000},
	{"digest-covers-tombstones", bugDigestTombstones, "compaction", 4000},
	{"gap-over-epochs", bugGapOverEpochs, "compaction", 8000},

	{"start-not-pushed", bugStartNotPushed, "full-disks", 1000},
	{"adopts-unchecked", bugAdoptsUnchecked, "full-disks", 1000},
	{"full-keeps-start", bugFullKeepsStart, "full-disks", 1000},
	{"full-keeps-points", bugFullKeepsPoints, "full-disks", 1000},
	{"full-verifies-all", bugFullVerifiesAll, "full-disks", 1000},
	{"full-acks", bugFullAcks, "full-disks", 1000},
	{"full-ends-stream", bugFullEndsStream, "full-disks", 1000},
	{"full-never-ready", bugFullNeverReady, "full-disks", 1000},
}
