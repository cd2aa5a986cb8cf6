package owner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// Log is the metadata log on one node.
type Log interface {
	// Image returns the image of all entries that are committed and applied here.
	Image() *metadata.Image
	// Hash returns the hash of an applied entry, or ErrForgotten.
	Hash(ctx context.Context, offset int64) (Hash, error)
	// Confirm returns nil if this node is the controller, and has applied all that was committed before the call.
	Confirm(ctx context.Context) error
}

// Prefix is a cluster's part of a store, as one node sees it.
type Prefix struct {
	Store     objstore.Store
	ClusterID string
	Log       Log
	NowMs     func() int64
	Serials   *Serials // may be nil
}

// Held is the object as it was read or written.
type Held struct {
	Mark
	version objstore.Version
}

// mostAttempts bounds the conditional writes of one call. Only a former controller or a repeated request makes one fail.
const mostAttempts = 4

// Check reads the object once. If the cluster owns the prefix, it returns the offset of the metadata log that the object has reached (S7).
func (p Prefix) Check(ctx context.Context) (reached int64, err error) {
	h, err := p.owned(ctx)
	if err != nil {
		return -1, err
	}
	return h.Offset, nil
}

// Advance makes the object reach at least an applied offset, and returns the offset that it has reached. It fails like Check.
func (p Prefix) Advance(ctx context.Context, offset int64) (reached int64, err error) {
	for attempt := 1; ; attempt++ {
		h, err := p.owned(ctx)
		if err == nil && h.Offset < offset {
			h, err = p.replace(ctx, h, false)
		}
		if err == nil {
			return h.Offset, nil
		}
		if !errors.Is(err, objstore.ErrChanged) || attempt == mostAttempts {
			return -1, err
		}
	}
}

// Inspect is Check whatever URL the metadata has.
func (p Prefix) Inspect(ctx context.Context) error {
	h, err := p.read(ctx)
	if err != nil {
		return err
	}
	return p.accept(ctx, h.Mark)
}

// accept is judge, also for a cluster without a store. Objects beside its own mark are those of a store that it has given up, and a sweep
// would delete them (S19).
func (p Prefix) accept(ctx context.Context, m Mark) error {
	if err := p.judge(ctx, m); err != nil || p.Log.Image().Store() != nil {
		return err
	}
	err := p.unused(ctx)
	if errors.Is(err, ErrMissing) {
		return ErrGivenUp
	}
	return err
}

// Create writes the first object, or accepts the one that an interrupted call has written. The controller then records the URL in the
// metadata, and never calls Create again.
func (p Prefix) Create(ctx context.Context) error {
	err := p.create(ctx)
	if NeedsClaim(err) && !errors.Is(err, ErrGivenUp) {
		return fmt.Errorf("%w (%w)", ErrUsed, err)
	}
	return err
}

func (p Prefix) create(ctx context.Context) error {
	h, err := p.read(ctx)
	if errors.Is(err, ErrMissing) {
		if err := p.unused(ctx); err != nil {
			return err
		}
		if _, err = p.replace(ctx, Held{}, false); !errors.Is(err, objstore.ErrChanged) {
			return err
		}
		h, err = p.read(ctx)
	}
	if err != nil {
		return err
	}
	return p.accept(ctx, h.Mark)
}

// unused fails if the prefix has topics or backups. Then these disks were copied before the store was set up, and a sweep would delete them.
func (p Prefix) unused(ctx context.Context) error {
	for _, folder := range []string{"/backups/", "/topics/"} {
		objects, _, err := p.Store.List(ctx, object.ClusterName(p.ClusterID)+folder, "")
		if err != nil {
			return fmt.Errorf("list the cluster's objects: %w", err)
		}
		if len(objects) > 0 {
			return fmt.Errorf("%w; it already has %s of this cluster", ErrMissing, strings.Trim(folder, "/"))
		}
	}
	return nil
}

// Seize is the first step of a claim. It replaces the object, whoever wrote it, by one with which no copy owns the prefix.
func (p Prefix) Seize(ctx context.Context) (Held, error) {
	for attempt := 1; ; attempt++ {
		h, err := p.read(ctx)
		if err != nil && !errors.Is(err, ErrMissing) && !(errors.Is(err, ErrDamaged) && h.version != "") {
			return Held{}, err
		}
		if err := p.Log.Confirm(ctx); err != nil { // after the read: a deposed controller must not undo its successor's claim
			return Held{}, err
		}
		if h, err = p.replace(ctx, h, true); !errors.Is(err, objstore.ErrChanged) || attempt == mostAttempts {
			return h, err
		}
	}
}

// Holds fails unless the object is still the one that Seize has written.
func (p Prefix) Holds(ctx context.Context, seized Held) error {
	h, err := p.read(ctx)
	if err == nil && h.Mark != seized.Mark {
		return foreign(h.Mark)
	}
	return err
}

// Settle is the last step of a claim. It fails if another claim has begun since Seize.
func (p Prefix) Settle(ctx context.Context, seized Held) error {
	_, err := p.replace(ctx, seized, false)
	if errors.Is(err, objstore.ErrChanged) { // the store may have answered a repetition of this request
		_, err = p.Check(ctx)
	}
	return err
}

func (p Prefix) owned(ctx context.Context) (Held, error) {
	switch s := p.Log.Image().Store(); {
	case s == nil:
		return Held{}, ErrNotCreated
	case s.URL != p.Store.String():
		return Held{}, fmt.Errorf("%w: this node has %q, the cluster %q", ErrOtherURL, p.Store, s.URL)
	}
	h, err := p.read(ctx)
	if err != nil {
		return Held{}, err
	}
	return h, p.judge(ctx, h.Mark)
}

// read returns the version of a damaged object too, unless it is too large to be read.
func (p Prefix) read(ctx context.Context) (Held, error) {
	floor := p.Serials.floor()
	data, v, err := p.Store.Read(ctx, Name(p.ClusterID), mostBytes)
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return Held{}, ErrMissing
	case errors.Is(err, objstore.ErrSize):
		return Held{}, fmt.Errorf("%w: it has more than %d bytes; delete it", ErrDamaged, mostBytes)
	case err != nil:
		return Held{}, fmt.Errorf("read the object owner: %w", err)
	}
	m, err := Decode(data)
	if err == nil {
		p.Serials.saw(m.Serial, floor)
	}
	return Held{m, v}, err
}

// judge returns nil if the log contains the entry that m names.
func (p Prefix) judge(ctx context.Context, m Mark) error {
	if m.Claiming {
		return ErrClaiming
	}
	if applied := p.Log.Image().Offset(); applied < m.Offset {
		if p.Log.Confirm(ctx) != nil {
			return fmt.Errorf("%w: %d, not %d", ErrBehind, m.Offset, applied)
		}
		if p.Log.Image().Offset() < m.Offset {
			return foreign(m)
		}
	}
	if s := p.Log.Image().Store(); s != nil && m.Offset < s.ClaimedOffset {
		return ErrEarlier
	}
	hash, err := p.Log.Hash(ctx, m.Offset)
	if err == nil && hash != m.Hash {
		return foreign(m)
	}
	return err
}

func foreign(m Mark) error {
	return fmt.Errorf("%w: it last wrote the object owner at %s", ErrForeign, time.UnixMilli(m.TimeMs).UTC().Format(time.RFC3339))
}

// replace makes the object name the last applied entry, if it is still old.
func (p Prefix) replace(ctx context.Context, old Held, claiming bool) (Held, error) {
	offset := p.Log.Image().Offset()
	hash, err := p.Log.Hash(ctx, offset)
	if err != nil {
		return Held{}, err
	}
	m := Mark{Serial: old.Serial + 1, Offset: offset, Hash: hash, TimeMs: p.NowMs(), Claiming: claiming}
	v, err := p.Store.Replace(ctx, Name(p.ClusterID), m.Encode(), old.version)
	if err != nil {
		return Held{}, fmt.Errorf("write the object owner: %w", err)
	}
	p.Serials.saw(m.Serial, 0)
	return Held{m, v}, nil
}
