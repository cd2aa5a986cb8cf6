package storesim

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// The gate compiles the mutations of the packages that few others import, and looks for the mistakes with small budgets. The soak does all.
var (
	mutatedInGate = []string{"../../../remote/tier/upload", "../../../remote/tier/heads", "../../../remote/tier/owner", "../../../remote/tier/sweep",
		"../../../remote/tier/read", "../../../remote/backup/steps", "../../../remote/backup/restore/steps", "../../../remote/backup"}
	mutated = slices.Concat(mutatedInGate, []string{"../../../remote/backup/catalog", "../../../cluster/replica/core", "../../../cluster/controller",
		"../../../meta/metadata"})
)

// The budgets, in seeds.
const (
	few  = 300
	many = 5000
)

// scorecard has the rule that each seeded mistake breaks, and the theme and number of the seeds in which it must be found.
var scorecard = []struct {
	rule, name string
	theme      theme
	budget     uint64
}{
	{"S1", "sequence-not-compared", mixed, many},
	{"S1", "epoch-not-compared", elections, many},
	{"S1", "failed-chunk-is-listed", mixed, few},
	{"S1", "goal-reached-before-commit", backups, few},
	{"S2", "no-random-part", copies, few},
	{"S2", "chunk-of-an-earlier-sequence", sweeps, few},
	{"S2", "chunk-of-an-earlier-epoch", mixed, many},
	{"S3", "chunk-up-to-the-high-watermark", elections, few},
	{"S3", "checksums-unchecked", mixed, many},
	{"S4", "later-markers-not-listed", elections, few},
	{"S4", "earlier-transactions-forgotten", elections, many},
	{"S4", "merge-forgets-aborted", elections, many},
	{"S4", "spanning-is-committed", elections, few},
	{"S4", "aborted-not-filtered", elections, few},
	{"S5", "compacted-log-appended", compaction, few},
	{"S5", "several-snapshots", compaction, few},
	{"S5", "ends-below-the-verbatim-point", compaction, many},
	{"S6", "hash-not-compared", copies, few},
	{"S6", "later-entry-accepted", copies, few},
	{"S6", "upload-without-check", copies, few},
	{"S6", "owner-replaced-unconditionally", copies, many},
	{"S6", "claim-keeps-its-own-head", copies, many},
	{"S6", "claim-compares-epochs", copies, many},
	{"S6", "claim-keeps-its-own-backups", copies, few},
	{"S7", "release-before-owner", copies, few},
	{"S7", "chunks-listed-once", mixed, few},
	{"S7", "rest-of-a-lost-chunk-released", mixed, few},
	{"S7", "local-retention-needs-no-release", copies, many},
	{"S8", "head-lowers-the-log-start", switches, few},
	{"S8", "start-not-frozen", switches, few},
	{"S8", "tiering-begins-at-an-old-start", switches, few},
	{"S8", "size-counts-twice", switches, many},
	{"S8", "log-start-not-committed", switches, few},
	{"S9", "sweep-during-a-backup", sweeps, few},
	{"S9", "sweep-does-not-advance", copies, many},
	{"S9", "several-images", sweeps, many},
	{"S9", "next-sequence-swept", sweeps, few},
	{"S9", "old-epochs-stay", sweeps, few},
	{"S9", "backups-not-read", sweeps, few},
	{"S9", "unreadable-backup-skipped", sweeps, many},
	{"S9", "unreadable-manifest-is-empty", sweeps, many},
	{"S9", "descriptors-go-last", sweeps, few},
	{"S9", "running-backup-swept", sweeps, many},
	{"S9", "unknown-topic-swept", sweeps, many},
	{"S10", "trash-is-swept", sweeps, few},
	{"S10", "trash-gives-up-its-chunks", sweeps, few},
	{"S10", "tombstone-expires", sweeps, few},
	{"S10", "tombstone-released-early", sweeps, many},
	{"S11", "shorter-log-leads", elections, few},
	{"S11", "epochs-not-compared", elections, few},
	{"S11", "deleted-end-conflicts", elections, few},
	{"S11", "resumes-below-the-log-start", elections, few},
	{"S11", "markers-stay-lost", elections, few},
	{"S11", "only-the-first-leader-looks", elections, many},
	{"S11", "backup-continues-another-log", elections, many},
	{"S13", "failure-is-out-of-range", sweeps, few},
	{"S13", "missing-is-out-of-range", copies, few},
	{"S13", "head-not-read-again", sweeps, few},
	{"S16", "offsets-before-the-delay", backups, many},
	{"S16", "heads-before-offsets", backups, few},
	{"S16", "commit-before-heads", backups, few},
	{"S16", "descriptor-before-commit", sweeps, many},
	{"S16", "descriptor-before-owner", copies, many},
	{"S16", "deletions-not-delayed", backups, many},
	{"S16", "deletion-that-went-ahead", backups, many},
	{"S16", "goal-is-the-stable-offset", backups, many},
	{"S16", "latest-head-saved", backups, many},
	{"S17", "markers-not-appended", restores, few},
	{"S17", "start-not-moved", restores, few},
	{"S17", "filled-before-commit", restores, many},
	{"S17", "download-begins-again", restores, many},
	{"S17", "failed-copy-counts", restores, many},
	{"S17", "offsets-not-capped", restores, many},
	{"S17", "ends-without-offsets", restores, many},
	{"S17", "writes-the-old-prefix", restores, few},
	{"S17", "unclean-election-ignored", restores, many},
	{"S17", "default-retention-applies", restores, few},
	{"S17", "downtime-counts", restores, few},
	{"S17", "epochs-do-not-jump", restores, few},
	{"S17", "cancel-deletes-every-topic", restores, few},
	{"S17", "copies-of-a-restore-swept", restores, few},
	{"S18", "chunks-of-pages-unchecked", mixed, few},
	{"S18", "sizes-unchecked", mixed, few},
}

// mistakes returns the scorecard. Those with a large budget are slow, and so are mutations that this binary lacks.
func mistakes() (all []seeds.Mistake) {
	for _, m := range scorecard {
		model := slices.Contains(modelMistakes, m.name)
		all = append(all, seeds.Mistake{Name: m.name, Rule: m.rule, Seeds: m.budget, From: uint64(m.theme), Stride: uint64(themes), Model: model,
			Slow: m.budget > few || !model && !slices.Contains(mutation.Names(), m.name)})
	}
	return all
}

// TestMutationsApply checks that each mutation still fits the source, and that the scorecard lists exactly the mistakes that exist.
func TestMutationsApply(t *testing.T) { seeds.MustApplyOwn(t, mutated, mistakes(), modelMistakes...) }

// TestScorecard verifies that the simulator finds each seeded mistake.
func TestScorecard(t *testing.T) {
	switch {
	case mutation.Compiled():
		seeds.MustFind(t, run, mistakes())
	case seeds.Thorough():
		mutation.RunOwn(t, mutated...)
	default:
		mutation.RunOwn(t, mutatedInGate...)
	}
}
