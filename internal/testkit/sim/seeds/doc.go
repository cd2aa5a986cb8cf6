// Package seeds runs simulations: a range of seeds on all processors, one seed with a trace, and scorecards of seeded mistakes. A simulator
// supplies only a Sim, the situations that its seeds must reach, and its mistakes.
//
// # Variables
//
//	CHRONIK_SEEDS=n      the number of seeds in a range
//	CHRONIK_FROM=n       the first of them
//	CHRONIK_SEED=n       only this seed, with a trace; in a scorecard, together with CHRONIK_BUG
//	CHRONIK_PROFILE=p    one profile for all seeds, in simulators that have profiles
//	CHRONIK_BUG=a,b      only these mistakes
//	CHRONIK_SLOW_BUGS=1  also the mistakes that need many seeds, or a long build
//	CHRONIK_SCALE=n      multiplies the budget of each mistake
//	CHRONIK_RECORD=1     updates the known seeds of a scorecard
//
// # Known seeds
//
// A scorecard first tries the seed that testdata/TEST.seeds names for a mistake, and searches only if that seed no longer finds it. So an
// outdated file costs time and nothing else. After a change to a simulator, run CHRONIK_RECORD=1 make scorecards.
//
// # Invariants
//
//  1. A search reports the lowest seed that fails, whatever the number of processors.
//  2. A test logs each situation and each slow mistake that it leaves unchecked.
//  3. A panic fails a range, but does not count as finding a mistake: the simulator's checks have to find it.
//
// # Concurrency
//
// Several goroutines call a Sim at once, so runs must share nothing that they change.
//
// # Files
//
//	seeds.go      runs, the search, and variables
//	range.go      ranges of seeds and their coverage
//	scorecard.go  seeded mistakes and their known seeds
package seeds
