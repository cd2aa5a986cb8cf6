package backup

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// maxDamage bounds verified.Damage.
	maxDamage = 1000
	// problemMissing is the Problem of an object that does not exist.
	problemMissing = "missing"
	// problemMarked ends the Problem of a chunk that has a mark, and was not read again.
	problemMarked = "an earlier check has marked it"
	// verifyWorkers is how many partitions are checked at once.
	verifyWorkers = 8
)

// damage is an object that is missing or damaged.
type damage = chronikapi.BackupDamage

// verified counts what has been checked.
type verified struct {
	Partitions, Objects, Bytes int64
	// Damage has maxDamage of the Damaged objects, sorted by topic, partition and offset.
	Damaged int64
	Damage  []damage
}

// verification checks that a store has every object of a backup, undamaged. It only reads. Result may be called while Run runs.
//
// It holds one part of the backup, the names of its topics, and for each partition that is being checked a manifest, the entries of at most
// listedAtOnce chunks, and a block.
type verification struct {
	Store objstore.Store
	// ReadAll reads every chunk. Otherwise a chunk must only exist, with the right size.
	ReadAll bool
	// Repair, which may be nil, is called once for each partition with damage, from any goroutine. It sets Repair in each of found.
	Repair func(ctx context.Context, topic uuid.UUID, partition int32, damaged *metadata.Head, found []damage)

	mu     sync.Mutex // guards result
	result verified
}

// Verify checks a backup as `backup verify` does, but repairs nothing. It describes the damage, or returns "" if there is none.
func Verify(ctx context.Context, s objstore.Store, cluster string, id catalog.ID) (string, error) {
	c := verification{Store: s}
	d, err := catalog.ReadCommitted(ctx, s, cluster, id)
	if err == nil {
		err = c.Run(ctx, d)
	}
	err = c.Note(err)
	return describeDamage(c.Result().Damage), err
}

// Result returns what has been checked so far.
func (c *verification) Result() verified {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.result
	r.Damage = slices.Clone(r.Damage)
	slices.SortFunc(r.Damage, func(a, b damage) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First), cmp.Compare(a.Object, b.Object))
	})
	return r
}

func (c *verification) add(r verified) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.result.add(r)
}

func (r *verified) add(more verified) {
	r.Partitions, r.Objects, r.Bytes, r.Damaged = r.Partitions+more.Partitions, r.Objects+more.Objects, r.Bytes+more.Bytes, r.Damaged+more.Damaged
	r.Damage = append(r.Damage, more.Damage[:min(len(more.Damage), maxDamage-len(r.Damage))]...)
}

// Run checks a backup. It returns an error only if the check is incomplete, not for damage. A damaged part hides the rest of its section.
func (c *verification) Run(ctx context.Context, d *catalog.Descriptor) error {
	parts := slices.Concat(d.Parts.Image, d.Parts.Topics, d.Parts.Heads, d.Parts.Groups)
	for _, p := range parts {
		c.add(verified{Objects: 1, Bytes: p.Size})
	}
	names := map[uuid.UUID]string{}
	for _, section := range []func() error{
		func() error { _, err := catalog.Read(ctx, c.Store, d.Cluster, d.ID); return err },
		func() error { _, err := d.Image(ctx, c.Store); return err },
		func() error { return each(d.ReadGroups(ctx, c.Store), func(catalog.Group) {}) },
		func() error { return each(d.ReadTopics(ctx, c.Store), func(t catalog.Topic) { names[t.ID] = t.Name }) },
		func() error { return c.checkHeads(ctx, d, names) },
	} {
		if err := c.Note(section()); err != nil {
			return err
		}
	}
	return nil
}

// Note records an error of package catalog if it stands for damage, and returns any other.
func (c *verification) Note(err error) error {
	var lost *catalog.ObjectError
	if !catalog.Lost(err) || !errors.As(err, &lost) {
		return err
	}
	c.add(verified{Damaged: 1, Damage: []damage{{Object: lost.Name, Problem: problem(lost.Err)}}})
	return nil
}

func each[T any](all iter.Seq2[T, error], fn func(T)) error {
	for v, err := range all {
		if err != nil {
			return err
		}
		fn(v)
	}
	return nil
}

func (c *verification) checkHeads(ctx context.Context, d *catalog.Descriptor, names map[uuid.UUID]string) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	heads := make(chan catalog.Head)
	var wg sync.WaitGroup
	for range verifyWorkers {
		wg.Go(func() {
			var block []byte
			for h := range heads {
				p := headCheck{store: c.Store, readAll: c.ReadAll, folder: object.Folder{Cluster: d.Cluster, Topic: h.Topic, Partition: h.Partition},
					topic: cmp.Or(names[h.Topic], h.Topic.String()), count: c.add, block: block}
				if err := c.checkHead(ctx, &p, h.Head); err != nil {
					fail(err)
				}
				block = p.block
			}
		})
	}
	err := each(d.ReadHeads(ctx, c.Store), func(h catalog.Head) {
		if ctx.Err() == nil {
			heads <- h
		}
	})
	close(heads)
	wg.Wait()
	return cmp.Or(context.Cause(ctx), err)
}

func (c *verification) checkHead(ctx context.Context, p *headCheck, h *metadata.Head) error {
	if err := p.check(ctx, h); err != nil {
		return err
	}
	if p.found.Damaged > 0 && c.Repair != nil {
		c.Repair(ctx, p.folder.Topic, p.folder.Partition, h, p.found.Damage)
	}
	p.found.Partitions = 1
	c.add(p.found)
	return nil
}

// damageOf returns the damage that Run would find in a head, up to maxDamage.
func damageOf(ctx context.Context, s objstore.Store, f object.Folder, h *metadata.Head, readAll bool) ([]damage, error) {
	p := headCheck{store: s, readAll: readAll, folder: f, count: func(verified) {}}
	err := p.check(ctx, h)
	return p.found.Damage, err
}
