package runner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Replicas is the Node of a real node.
type Replicas struct {
	Set   *replica.Set
	Image func() *metadata.Image

	applied atomic.Pointer[metadata.Image]
}

// Applied notes that the replicas have applied an image.
func (n *Replicas) Applied(im *metadata.Image) { n.applied.Store(im) }

// Led implements Node.
func (n *Replicas) Led() (led []Led) {
	im := n.Image()
	if im.Store() == nil {
		return nil
	}
	for _, r := range n.Set.All() {
		if !r.Leads() || r.Log() == nil {
			continue
		}
		if t := im.TopicByID(r.ID().Topic); t != nil && !t.Internal {
			led = append(led, Led{ID: r.ID(), Epoch: r.LeaderEpoch()})
		}
	}
	return led
}

// Open implements Node.
func (n *Replicas) Open(led Led) Leader {
	r := n.Set.Get(led.ID.Topic, led.ID.Partition)
	if r == nil {
		return nil
	}
	if _, err := r.StoreState(led.Epoch); err != nil {
		return nil
	}
	return &leader{Log: upload.LogOf(r.Log()), n: n, r: r, epoch: led.Epoch}
}

// leader is a replica in one leader epoch.
type leader struct {
	upload.Log
	n     *Replicas
	r     *replica.Replica
	epoch int32
}

func (l *leader) View() (upload.View, error) {
	id, head := l.r.ID(), l.r.Head() // first: the conflict may end with a later head, but not begin
	state, err := l.r.StoreState(l.epoch)
	applied, cfg, im := l.n.applied.Load(), l.r.Log().Config(), l.n.Image()
	t, p := im.Partition(id.Topic, id.Partition)
	switch {
	case err != nil || p == nil || l.n.Set.Get(id.Topic, id.Partition) != l.r:
		return upload.View{}, upload.ErrNotLeader
	case !state.Settled && state.Err != nil:
		return upload.View{}, fmt.Errorf("end the transactions that span the stored end: %w", state.Err)
	case !state.Settled || head != l.r.Head() || im.WholeRestore() != nil || p.Restoring():
		return upload.View{}, upload.ErrNotReady
	case applied != im && !cfg.Compact && !cfg.Delete: // the log has no cleanup policy in the trash, which the topic may just have left
		return upload.View{}, upload.ErrNotReady
	}
	return upload.View{Head: head, Policy: im.StorePolicy(t, config.Layers{}), Compact: cfg.Compact, Delete: cfg.Delete, Trashed: t.InTrash(),
		Mirror: l.r.ReadOnly(), UncleanEpoch: p.UncleanEpoch, Conflict: state.Conflict, Damage: l.r.Log().Damage(),
		NeedsOperator: replica.NeedsOperator(l.r.Holders())}, nil
}

func (l *leader) Retention(end int64) (upload.Retention, error) {
	log := l.r.Log()
	local, err := log.LocalRetention(end)
	if err != nil {
		return upload.Retention{}, fmt.Errorf("check the local retention: %w", err)
	}
	r := upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1, Wanted: local.Wanted, Expired: local.Expired, BytesAbove: local.BytesAbove}
	if ms, ok := log.ExpiredBefore(); ok {
		r.ExpiredBeforeMs = ms
	}
	if cfg := log.Config(); cfg.Delete && !l.r.ReadOnly() { // B9, X5
		r.Bytes = cfg.RetentionBytes
	}
	return r, nil
}

func (l *leader) ReleaseLocal(offset int64) error {
	err := l.r.ReleaseLocal(l.epoch, offset)
	if errors.Is(err, replica.ErrNotLeader) {
		return upload.ErrNotLeader
	}
	if err != nil {
		return fmt.Errorf("apply the local retention: %w", err)
	}
	return nil
}

func (l *leader) ReportCorrupt(at int64, err error) { l.r.ReportCorrupt(at, err) }

func (l *leader) OpenTransactions() []partition.OpenTransaction { return l.r.OpenTransactions() }

// Spanning returns the function with which a new leader reads the transactions that span the stored end (S11).
func Spanning(s objstore.Store, cluster string) replica.SpanningFunc {
	return func(ctx context.Context, id partition.ID, h *metadata.Head) (list []partition.Spanning, err error) {
		if h.Manifest.IsZero() {
			return nil, nil
		}
		m, err := upload.ReadManifest(ctx, s, object.Folder{Cluster: cluster, Topic: id.Topic, Partition: id.Partition}, h)
		if object.Lost(err) && h.LogStart >= h.End { // the records are given up, and the head that drops the manifest waits for this
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		for _, t := range m.Transactions {
			list = append(list, partition.Spanning{ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, Commit: t.Commit})
		}
		return list, nil
	}
}
