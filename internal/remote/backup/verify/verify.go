package verify

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// MaxDamage bounds Result.Damage.
	MaxDamage = 1000
	// Missing is the Problem of an object that does not exist.
	Missing = "missing"
	// workers is how many partitions are checked at once.
	workers = 8
)

// Damage is an object that is missing or damaged.
type Damage struct {
	Object string
	// Topic is empty for an object that holds no records. The object stands for the offsets from First to before End.
	Topic      string
	Partition  int32
	First, End int64
	Problem    string
	// Repair is set by Check.Repair.
	Repair string
}

// Result counts what has been checked.
type Result struct {
	Partitions, Objects, Bytes int64
	// Damage has MaxDamage of the Damaged objects, sorted by topic, partition and offset.
	Damaged int64
	Damage  []Damage
}

// Check is one verification. Result may be called while Run runs.
type Check struct {
	Store objstore.Store
	// ReadAll reads every chunk. Otherwise a chunk must only exist, with the right size.
	ReadAll bool
	// Repair, which may be nil, is called once for each partition with damage, from any goroutine. It sets Repair in each of found.
	Repair func(ctx context.Context, topic uuid.UUID, partition int32, damaged *metadata.Head, found []Damage)

	mu     sync.Mutex // guards result
	result Result
}

// Result returns what has been checked so far.
func (c *Check) Result() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.result
	r.Damage = slices.Clone(r.Damage)
	slices.SortFunc(r.Damage, func(a, b Damage) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First), cmp.Compare(a.Object, b.Object))
	})
	return r
}

func (c *Check) add(r Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.result.add(r)
}

func (r *Result) add(more Result) {
	r.Partitions, r.Objects, r.Bytes, r.Damaged = r.Partitions+more.Partitions, r.Objects+more.Objects, r.Bytes+more.Bytes, r.Damaged+more.Damaged
	r.Damage = append(r.Damage, more.Damage[:min(len(more.Damage), MaxDamage-len(r.Damage))]...)
}

// Run checks a backup. It returns an error only if the check is incomplete, not for damage. A damaged part hides the rest of its section.
func (c *Check) Run(ctx context.Context, d *catalog.Descriptor) error {
	parts := slices.Concat(d.Parts.Image, d.Parts.Topics, d.Parts.Heads, d.Parts.Groups)
	for _, p := range parts {
		c.add(Result{Objects: 1, Bytes: p.Size})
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
func (c *Check) Note(err error) error {
	var lost *catalog.ObjectError
	if !catalog.Lost(err) || !errors.As(err, &lost) {
		return err
	}
	c.add(Result{Damaged: 1, Damage: []Damage{{Object: lost.Name, Problem: problem(lost.Err)}}})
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

func (c *Check) checkHeads(ctx context.Context, d *catalog.Descriptor, names map[uuid.UUID]string) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	heads := make(chan catalog.Head)
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			var block []byte
			for h := range heads {
				p := partition{store: c.Store, readAll: c.ReadAll, folder: object.Folder{Cluster: d.Cluster, Topic: h.Topic, Partition: h.Partition},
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

func (c *Check) checkHead(ctx context.Context, p *partition, h *metadata.Head) error {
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

// DamageOf returns the damage that Run would find in a head, up to MaxDamage.
func DamageOf(ctx context.Context, s objstore.Store, f object.Folder, h *metadata.Head, readAll bool) ([]Damage, error) {
	p := partition{store: s, readAll: readAll, folder: f, count: func(Result) {}}
	err := p.check(ctx, h)
	return p.found.Damage, err
}
