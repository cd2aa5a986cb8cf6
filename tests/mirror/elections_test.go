package mirror

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// A leader is killed on each side while records arrive, plain ones and those of committed and aborted transactions. The copy continues without
// a halt, and has the same records at the same offsets.
func TestCopyAcrossElections(t *testing.T) {
	if testing.Short() {
		t.Skip("needs six nodes and waits for two failovers")
	}
	from, to := startChronik(t, 3, ""), startChronik(t, 3, "")
	const partitions = 6
	from.createTopic("orders", partitions)
	to.createMirror(createRequest("m", from))
	to.awaitFollowing("m", 1)

	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	plain, atomic := from.client(), from.client(kgo.TransactionalID("t"))
	for _, cl := range []*kgo.Client{plain, atomic} {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				var err error
				if cl == atomic {
					err = cl.BeginTransaction()
				}
				err = errors.Join(err, from.write(cl, "orders", int32(i%partitions), fmt.Sprint(i, cl == atomic), "x"))
				if cl == atomic {
					err = errors.Join(err, cl.EndTransaction(from.ctx(), i%5 != 0))
				}
				if err != nil {
					t.Errorf("write to the source: %v", err)
					return
				}
				time.Sleep(2 * time.Millisecond)
			}
		})
	}
	grows := func() {
		ends, err := to.adm.ListEndOffsets(to.ctx(), "orders")
		to.must(err)
		to.eventually("every partition is copied further", func() error {
			now, err := to.adm.ListEndOffsets(to.ctx(), "orders")
			for p := range int32(partitions) {
				if now["orders"][p].Offset < ends["orders"][p].Offset+10 {
					return fmt.Errorf("partition %d ends at %+v (%v)", p, now["orders"][p], err)
				}
			}
			return nil
		})
	}
	grows()
	for _, s := range []*side{from, to} {
		victim := s.leaderOf("orders")
		victim.Kill()
		grows()
		victim.Restart()
	}
	grows()
	stop()
	writers.Wait()

	for p := range int32(partitions) {
		to.await("orders", p, from.read("orders", p)...)
	}
	to.awaitFollowing("m", 1)
}

// leaderOf returns the node that leads partition 0 of a topic.
func (s *side) leaderOf(topic string) (leader *testcluster.Server) {
	s.eventually("find the leader of "+topic, func() error {
		all, err := s.adm.ListTopics(s.ctx(), topic)
		if id := all[topic].Partitions[0].Leader; id > 0 {
			leader = s.nodes[id-1]
			return nil
		}
		return fmt.Errorf("no leader (%v)", err)
	})
	return leader
}
