package storesim

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
)

// session stands for what a backup.Member knows about an attempt.
type session struct {
	attempt uint64
	delays  *core.Delays[*part]  // nil if the node has missed step 1
	led     map[*leadership]bool // at step 1
	reports map[steps.Partition]steps.Report
}

// join returns the session of an attempt, and ends any other.
func (n *node) join(attempt uint64) *session {
	if n.session == nil || n.session.attempt != attempt {
		n.session = &session{attempt: attempt, reports: map[steps.Partition]steps.Report{}}
	}
	return n.session
}

// await delays a DeleteRecords. s may be nil.
func (s *session) await(n *node, p *part) {
	w := n.w
	for first := true; s != nil && s.delays != nil && n.session == s && s.delays.Wait(p, w.now) > 0; first = false {
		w.noteIf(first, "DeleteRecords delayed")
		w.sleep(15)
	}
}

// backupNodes is steps.Nodes.
type backupNodes struct{ c *cluster }

func call[T any](c *cluster, id int32, serve func(n *node) T) (T, error) {
	return ask(&c.w.schedule, func() (response T, err error) {
		if n := c.nodes[id-1]; n.reachable() {
			return serve(n), nil
		}
		return response, errDown
	})
}

func (b backupNodes) Hold(_ context.Context, id int32, attempt uint64) error {
	_, err := call(b.c, id, func(n *node) bool {
		if old := n.session; n.join(attempt) != old {
			n.session.delays = core.NewDelays[*part](n.w.holdMs)
			n.session.led = map[*leadership]bool{}
			for _, p := range b.c.parts {
				if d := p.replicas[id-1].leader; d != nil {
					n.session.led[d] = true
				}
			}
		}
		return true
	})
	return err
}

func (b backupNodes) End(_ context.Context, id int32, attempt uint64) error {
	_, err := call(b.c, id, func(n *node) bool {
		if n.session != nil && n.session.attempt == attempt {
			n.session = nil
		}
		return true
	})
	return err
}

func (b backupNodes) Offsets(_ context.Context, id, _ int32, _ string) ([]catalog.Group, string, error) {
	groups, err := call(b.c, id, func(*node) []catalog.Group {
		if in := b.c.part(inTopic); in != nil {
			return []catalog.Group{{ID: "application", Offsets: []catalog.Offset{{Topic: in.folder.Topic, Offset: b.c.offset}}}}
		}
		return nil
	})
	return groups, "", err
}

func (b backupNodes) Upload(_ context.Context, id int32, attempt uint64, partitions []steps.Partition) ([]steps.Report, error) {
	return call(b.c, id, func(n *node) (reports []steps.Report) {
		s := n.join(attempt)
		for _, asked := range partitions {
			p := b.c.partOf(asked.Topic)
			if r := p.replicas[id-1]; r.leads(asked.Epoch) && r.leader.attempt != attempt {
				led := s.led[r.leader]
				r.leader.attempt, r.leader.backup = attempt, func(h *metadata.Head) {
					if n.session == s && !s.reports[asked].Done {
						s.reports[asked] = steps.Report{Done: true, Head: h, Held: s.delays != nil && !s.delays.Release(p) && led}
					}
				}
				r.leader.uploader.wake(1)
			}
			reports = append(reports, s.reports[asked])
		}
		return reports
	})
}
