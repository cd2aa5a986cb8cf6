package steps

import (
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

func TestGaps(t *testing.T) {
	checkFillings(t, []fillCase{
		{name: "nothing is lost", saved: ". x | x- x || x+", want: ". x x- x x+", head: true},
		{name: "earlier records stay", saved: ". . | . . | . .", lost: []int{1}, want: ". . _ _ . ."},
		{name: "the ABORT is lost", saved: ". x | x- . . | x x+", lost: []int{1}, want: ". x x- _ _ x x+"},
		{name: "the COMMIT is lost", saved: ". x | x+ . . | x x-", lost: []int{1}, want: ". x x+ _ _ x x-"},
		{name: "an earlier ABORT does not count", saved: "x x- x | x+ . | .", lost: []int{1}, want: "x x- x x+ _ ."},
		{name: "transactions span the gap", saved: "x y | . . . | x y x- y+", lost: []int{1}, want: "x y x- y+ _ x y x- y+"},
		{name: "the last chunk", saved: "x y | x- . . || y+", lost: []int{1}, want: "x y x- y+ _ y+"},
		{name: "several gaps", saved: "x | x- . | x | x+ | . | .", lost: []int{1, 3, 4}, want: "x x- _ x x+ _ ."},
		{name: "a page", saved: ". | x | x- | . | x x+", lostPages: []int{1}, want: ". x x- _ x x+"},
		{name: "a damaged block", saved: ". | . x x- . | x x+", damaged: []int{1}, want: ". . x x- _ x x+"},
		{name: "the first chunks", saved: ". | . | . .", lost: []int{0, 1}, start: 2, want: ". .", head: true},
		{name: "the markers do not fit", saved: "x y | x- | x x+ y+", lost: []int{1}, start: 3, want: "x x+ y+", head: true},
		{name: "compacted", saved: ". | . | .", lost: []int{1}, compact: true, start: 2, want: ".", head: true},
		{name: "before the upgrade is finalized", saved: ". | . | .", lost: []int{1}, oldest: true, start: 2, want: ".", head: true},
		{name: "tiered", saved: ". | . | .", lost: []int{1}, tiered: true, start: 3, head: true},
		{name: "tiered, with space", saved: ". | . | .", lost: []int{1}, tiered: true, download: true, want: ". _ ."},
	})
}

func TestIntactBatchesOfADamagedBlock(t *testing.T) {
	const offset, length, epoch, record = 7, 11, 12, 63 // positions in a batch
	checkFillings(t, []fillCase{
		{name: "a record", saved: ". . .", flipped: []flip{{1, record}}, want: ". _ ."},
		{name: "an offset", saved: ". . .", flipped: []flip{{1, offset}}, want: ". _ ."},
		{name: "an epoch", saved: ". . .", flipped: []flip{{1, epoch + 2}}, want: ". _ ."},
		{name: "a length", saved: ". . . | .", flipped: []flip{{1, length}}, want: ". _ _ ."},
		{name: "the last batch", saved: ". . . | .", flipped: []flip{{2, record}}, want: ". . _ ."},
		{name: "the first of a later chunk", saved: ". | . . .", flipped: []flip{{1, record}}, want: ". _ . ."},
		{name: "two batches", saved: ". . . . .", flipped: []flip{{1, record}, {3, record}}, want: ". _ _ _ ."},
		{name: "two chunks", saved: ". . . | . . .", flipped: []flip{{1, record}, {4, record}}, want: ". _ . . _ ."},
		{name: "the first of the log", saved: ". . | .", flipped: []flip{{0, record}}, start: 2, want: ".", head: true},
		{name: "a transaction", saved: ". | x . x- | .", flipped: []flip{{2, record}}, want: ". _ _ _ ."},
		{name: "open transactions", saved: "x y | . . . | x+ y-", flipped: []flip{{3, record}}, want: "x y x+ y- _ x+ y-"},
		{name: "compacted", saved: ". . . | .", flipped: []flip{{1, record}}, compact: true, start: 3, want: ".", head: true},
	})
}

func TestCuts(t *testing.T) {
	checkFillings(t, []fillCase{
		{name: "timestamps out of order", saved: ".@5 .@2 | .@3 .@5 .@4 .@6 .@2 | .@3 .@9", untilMs: 5, want: ". . . . ."},
		{name: "a transaction spans the cut", saved: "x y y+ | x x+@9 .", untilMs: 5, want: "x y y+ x x-"},
		{name: "the manifest commits it later", saved: "y x | y+ y .@9 y || x+@9 y+@9", untilMs: 5, want: "y x y+ y x- y-"},
		{name: "nothing is later", saved: ". x || x+@9", untilMs: 5, want: ". x x-"},
		{name: "everything is later", saved: ".@9 | .", untilMs: 5},
		{name: "tiered", saved: ". | . .@9", untilMs: 5, tiered: true, want: ". ."},
		{name: "a gap before the cut", saved: "x | x- . | x .@9 x+@9", untilMs: 5, lost: []int{1}, want: "x x- _ x x-"},
		{name: "the chunk with the cut is lost", saved: ". x | x+ .@9 | .", untilMs: 5, lost: []int{1}, want: ". x x-"},
		{name: "a loss after the cut", saved: ". .@9 | . | .", untilMs: 5, lost: []int{1}, want: "."},
	})
}

// checkFillings fills each log with one leader, and then with a change of the leader after each step. All must give the same log.
func checkFillings(t *testing.T, cases []fillCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			run := func(deposeAt, lacks int) *rig {
				r := newRig(t, &c)
				r.deposeAt = deposeAt
				r.fill(lacks)
				if failure, head := r.partition().Restore.Failure, r.image.Head(newTopic, 0) != nil; failure != "" || r.String() != c.want || r.start != c.start || head != c.head {
					t.Fatalf("deposed after step %d, %d offsets behind: %q from offset %d, head %t, failure %q; want %q", deposeAt, lacks, r, r.start, head, failure, c.want)
				}
				return r
			}
			r := run(0, 0)
			for step := range r.steps {
				for lacks := range 3 {
					run(step+1, lacks)
				}
			}
			if len(c.damaged)+len(c.flipped) > 0 || c.name == "the markers do not fit" { // only reading shows these
				return
			}
			got := r.partition().Restore
			plan, err := savedLogOf(r.store, "old", &r.head).foresee(t.Context(), r.image.Restore(), true, !c.oldest && !got.From.Tiered)
			if err != nil || plan.StoredEnd() != got.StoredEnd() || plan.SkippedTo != got.SkippedTo || !reflect.DeepEqual(plan.Gaps, got.Gaps) {
				t.Errorf("the plan has %+v, %v, but the result is %+v", plan, err, got)
			}
		})
	}
}

// TestScorecard verifies that the tests find each seeded mistake.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-gap-without-markers": "^TestGaps$",
		"unit-gap-aborts-all":      "^TestGaps$",
		"unit-cut-keeps-outcomes":  "^TestCuts$",
		"unit-cut-ends-with-block": "^TestCuts$",
	})
}

func TestMutationsApply(t *testing.T) {
	if _, err := mutation.Apply("."); err != nil {
		t.Fatal(err)
	}
}
