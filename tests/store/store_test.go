package store

import (
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// scenarios get the number of nodes. Those that are quick run in make test, with one node.
var scenarios = []struct {
	name  string
	run   func(r *rig, nodes int)
	quick bool
}{
	{"all-is-lost", allIsLost, false},
	{"killed-after-answers", killedAfterAnswers, false},
	{"many-partitions", manyPartitions, false},
	{"old-copy", oldCopy, false},
	{"long-listing", longListing, false},
	{"paused-server", pausedServer, false},
	{"wrong-keys", wrongKeys, true},
	{"changed-keys", changedKeys, false},
	{"missing-bucket", missingBucket, true},
	{"ignored-conditions", ignoredConditions, true},
	{"refused-conditions", refusedConditions, true},
	{"damaged-chunk", damagedChunk, true},
}

func TestWithMock(t *testing.T) {
	t.Parallel()
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			nodes := 3
			if testing.Short() {
				if nodes = 1; !s.quick {
					t.Skip("it restarts nodes, or waits for their retries")
				}
			}
			t.Parallel()
			f := objstore.NewFaulty(objstore.NewMem())
			s.run(onServer(t, server{teststore.Serve(t, f).Endpoint, func() { f.Always(objstore.Fault{Hang: true}) }, f.Heal}), nodes)
		})
	}
}
