package sim

// worldBugs are seeded bugs outside the core: in the disk, in recovery, and in other components that must fail for a mutation of the core
// to matter.
type worldBugs uint32

const (
	bugPromisesCut         worldBugs = 1 << iota // truncation also removes promises from the log
	bugTornDespiteSeal                           // damage counts as a torn write if only Seals follow
	bugTailNotRewritten                          // data found in the page cache counts as durable
	bugRecycleWithoutCarry                       // old commits are recycled without rewriting promise and fault mark
	bugTruncateAtDamage                          // the log ends at damage, without a fault
	bugOwnEntriesForgiven                        // damage to entries that a controller wrote for itself is no fault
	bugNonceReused                               // a restarted process reuses the nonce of its predecessor
	bugClaimsAgain                               // Raft names a leader again for a term that it has already promised
	bugRaftNamesVoters                           // a core gets the voters of an old Raft configuration as its members
	bugTwoVotersAtOnce                           // a change of voters adds two members
)

// bug is one line of the scorecard: a mutation of the core with the same name (internal/meta/metalog/core/testdata/mutations), bugs of the
// world, or both.
type bug struct {
	name    string
	world   worldBugs
	profile string
	seeds   int // maximum number of seeds to find the bug
	slow    bool
}

// profiles are event weights that make the conditions of certain bugs more likely. The protocol must also hold under each of them.
var profiles = map[string]func(w *World){
	"installs": func(w *World) {
		w.weights[evImage], w.weights[evInstall], w.weights[evIO], w.weights[evCrash], w.weights[evPropose] = 20, 40, 100, 15, 60
	},
	"damage": func(w *World) {
		w.weights[evDamage], w.weights[evSeal], w.weights[evCrash], w.weights[evStart], w.weights[evPropose] = 6, 20, 10, 60, 80
	},
	"seals": func(w *World) {
		w.weights[evDamage], w.weights[evSeal], w.weights[evCrash], w.weights[evStart], w.weights[evPropose] = 8, 150, 10, 60, 20
	},
	"repairs": func(w *World) {
		w.weights[evDamage], w.weights[evCrash], w.weights[evStart], w.weights[evPropose] = 8, 10, 60, 60
		w.weights[evImage], w.weights[evInstall], w.weights[evIO] = 20, 40, 100
	},
	"voters": func(w *World) {
		w.weights[evVoters], w.weights[evClaim], w.weights[evPropose] = 30, 25, 40
	},
	"wipes": func(w *World) { w.weights[evWipe], w.weights[evVoters] = 4, 10 },
	"restores": func(w *World) {
		w.weights[evBackup], w.weights[evRestore], w.weights[evDamage], w.weights[evWipe], w.weights[evCrash] = 10, 10, 0, 0, 10
		w.weights[evVoters], w.weights[evClaim], w.weights[evDrop], w.weights[evLink], w.weights[evPropose] = 0, 15, 40, 8, 20
	},
	"crashes": func(w *World) { w.weights[evCrash], w.weights[evStart], w.power = 30, 80, 50 },
	"mangled": func(w *World) { w.weights[evMangle], w.weights[evPropose] = 20, 60 },
	// deaths is not one of profileNames, because a dead machine does not take part in the end of a run.
	"deaths": func(w *World) {
		w.weights[evDie], w.weights[evVoters], w.weights[evClaim], w.weights[evCrash], w.weights[evTick] = 2, 30, 2, 0, 60
		w.weights[evWipe], w.weights[evDamage], w.weights[evRestore], w.weights[evBackup] = 0, 0, 0, 0
	},
	"claims": func(w *World) { w.weights[evClaim], w.weights[evPropose] = 40, 60 },
}

// profileNames are the profiles that successive seeds use. "any" keeps the randomly drawn weights.
var profileNames = []string{"any", "installs", "damage", "voters", "wipes", "restores", "crashes", "claims", "seals", "repairs", "mangled"}

// scorecard has one bug per rule of the protocol, which violates that rule. The budgets are a few times the first failing seed. Bugs
// marked slow need many seeds: they are tested only when CHRONIK_SLOW_BUGS is set, or when selected by name.
var scorecard = []bug{
	{"promise-not-durable", 0, "any", 1000, false},
	{"late-ack", 0, "any", 1000, false},
	{"ack-before-fsync", 0, "any", 1000, false},
	{"no-fence-quorum", 0, "any", 1000, false},
	{"pick-longest", 0, "any", 2000, false},
	{"pick-by-promise", 0, "any", 1000, false},
	{"commit-old-epoch", 0, "voters", 20000, false},
	{"commit-unverified", 0, "any", 1000, false},
	{"commit-not-durable", 0, "any", 1000, false},
	{"truncate-always", 0, "any", 1000, false},
	{"no-prev-check", 0, "any", 1000, false},
	{"promise-by-term-only", 0, "any", 1000, false},
	{"reuse-epoch-after-restart", bugNonceReused | bugClaimsAgain, "any", 2000, false},
	{"claim-by-boot-promise", bugClaimsAgain, "any", 4000, false},
	{"skip-chain-check", 0, "mangled", 4000, false},
	{"count-twice", 0, "any", 4000, false},
	{"answers-of-other-ballots", 0, "claims", 4000, false},
	{"leader-counts-unsynced", 0, "any", 1000, false},
	{"split-group", 0, "any", 1000, false},

	{"count-nonvoter", 0, "any", 1000, false},
	{"quorum-from-raft", bugRaftNamesVoters, "voters", 1000, false},
	{"two-pending", 0, "voters", 4000, false},
	{"change-before-start", 0, "voters", 100000, true},
	{"voters-not-reverted", 0, "voters", 10000, false},
	{"voters-by-two", bugTwoVotersAtOnce, "voters", 4000, false},
	{"silent-voters", 0, "deaths", 4000, false},
	{"voters-behind", 0, "deaths", 4000, false},
	{"wiped-same-id", 0, "wipes", 2000, false},
	{"boot-goes-back", 0, "restores", 2000, false},

	{"count-faulty", 0, "damage", 4000, false},
	{"faulty-claims", 0, "damage", 20000, false},
	{"truncate-at-damage", bugTruncateAtDamage, "damage", 2000, false},
	{"own-entries-forgiven", bugOwnEntriesForgiven, "damage", 4000, false},
	{"torn-despite-seal", bugTornDespiteSeal, "seals", 8000, false},
	{"fault-forgotten", 0, "damage", 8000, false},
	{"fault-until-unknown", 0, "damage", 8000, false},
	{"clear-fault-before-fsync", 0, "damage", 20000, true},
	{"clear-without-nonce", 0, "damage", 100000, true},
	{"promise-cut-by-truncate", bugPromisesCut, "any", 4000, false},
	{"one-promise-copy", 0, "damage", 1000, false},
	{"recycle-without-carry", bugRecycleWithoutCarry, "any", 20000, false},
	{"tail-not-rewritten", bugTailNotRewritten, "crashes", 4000, false},

	{"install-without-retain", 0, "installs", 8000, false},
	{"install-not-atomic", 0, "installs", 2000, false},
	{"install-loses-promise", 0, "installs", 2000, false},
	{"install-clears-fault", 0, "repairs", 100000, true},
	{"install-ignores-ballot", 0, "installs", 8000, false},
	{"install-below-commit", 0, "installs", 4000, false},
	{"install-not-rechecked", 0, "installs", 100000, true},
	{"image-with-partial-lineage", 0, "installs", 2000, false},
}
