package mirror

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// startWithStore starts a node with a store of its own.
func startWithStore(t *testing.T) *side {
	_, env := teststore.Dir(t)
	return startOnStore(t, 1, env, `kafka = { "log.retention.check.interval.ms" = "200" }`+"\n")
}

func startOnStore(t *testing.T, nodes int, env []string, config string) *side {
	c := testcluster.StartCluster(t, nodes, testcluster.Options{Env: append(append(env, fast), teststore.Intervals(0, time.Hour, 100)...), Config: config})
	s := connect(t, c.Addresses())
	s.nodes = c.Nodes
	return s
}

// tier lets the records of a topic leave the disk at once.
func (s *side) tier(topic string) {
	s.t.Helper()
	s.eventually("tier "+topic, func() error { // refused until the cluster has created its folder in the store
		resp, err := s.adm.AlterTopicConfigs(s.ctx(), []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")},
			{Name: "local.retention.bytes", Value: new("1")}, {Name: "local.retention.ms", Value: new("1")}}, topic)
		if err != nil {
			return err
		}
		return resp[0].Err
	})
}

// awaitStarts waits until partition 0 has a log start, and its records below local have left the disk.
func (s *side) awaitStarts(topic string, start, local int64) {
	s.t.Helper()
	s.eventually("the starts of "+topic, func() error {
		starts, err := s.adm.ListStartOffsets(s.ctx(), topic)
		locals, localErr := s.adm.ListLocalLogStartOffsets(s.ctx(), topic)
		if got, onDisk := starts[topic][0].Offset, locals[topic][0].Offset; got != start || onDisk < local {
			err = errors.Join(err, fmt.Errorf("the log starts at %d, and at %d on disk", got, onDisk))
		}
		return errors.Join(err, localErr)
	})
}

// The source has the records only in its store, and the copy moves them to its own.
func TestTieredTopicsAtBothEnds(t *testing.T) {
	if testing.Short() {
		t.Skip("starts two clusters")
	}
	t.Parallel()
	old, next := startWithStore(t), startWithStore(t)
	old.createTopic("clicks", 1)
	old.tier("clicks")
	old.must(old.write(old.cl, "clicks", 0, "a"))
	old.must(old.begin("aborts", "clicks", 0, "aborted").EndTransaction(old.ctx(), kgo.TryAbort))
	old.awaitStarts("clicks", 0, 3)
	old.must(old.write(old.cl, "clicks", 0, "b"))
	old.commit("billing", "clicks", 0, 3)
	old.awaitStarts("clicks", 0, 4)

	next.createMirror(createRequest("old", old))
	next.awaitFollowing("old", 1)
	next.await("clicks", 0, "0=a", "3=b")
	next.check("the source's tiering", differ(next.setting("clicks", "remote.storage.enable"), "false"))
	next.tier("clicks")
	want := []string{"0=a", "3=b"}
	for range 3 { // a mirror keeps its last piece, so these are large enough to be pieces of their own
		value := fmt.Sprintf("%05000d", len(want))
		old.must(old.write(old.client(kgo.ProducerBatchCompression(kgo.NoCompression())), "clicks", 0, value))
		want = append(want, fmt.Sprintf("%d=%s", len(want)+2, value))
	}
	next.awaitStarts("clicks", 0, 6)
	next.await("clicks", 0, want...)

	next.nodes[0].Kill()
	next.nodes[0].Restart()
	var cut kadm.Offsets
	cut.AddOffset("clicks", 0, 3, -1)
	deleted, err := old.adm.DeleteRecords(old.ctx(), cut)
	old.must(errors.Join(err, deleted.Error()))
	next.awaitStarts("clicks", 3, 6)
	next.check("the group's offset, which is below the local start", differ(next.committed("billing", "clicks", 0), 3))

	next.awaitFollowing("old", 1)
	done := next.cutOver(&chronikapi.CutOverMirrorRequest{Mirror: "old"})
	next.must(differ([]any{done.State, done.Obstacles}, []any{chronikapi.CutOverDone, []string{}}))
	next.must(next.write(next.client(), "clicks", 0, "c"))
	next.awaitStarts("clicks", 3, 8)
	next.await("clicks", 0, append(want[1:], "7=c")...)
}
