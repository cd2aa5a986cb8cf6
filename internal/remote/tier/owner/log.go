package owner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// NodeLog is the Log of a running node.
type NodeLog struct{ *Peers }

// askWait bounds a question to another node, and the wait for a majority in Confirm.
const askWait = 5 * time.Second

// Image implements Log.
func (l NodeLog) Image() *metadata.Image { return l.Meta.Image() }

// Hash implements Log. A node that began with an image, or has recycled its history, asks the others: committed entries are the same on all.
func (l NodeLog) Hash(ctx context.Context, offset int64) (Hash, error) {
	hash, err := l.Kept(offset)
	if !errors.Is(err, ErrForgotten) {
		return hash, err
	}
	for b := range l.Meta.Image().Brokers() {
		if b.Fenced {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, askWait)
		hash, err := l.Peers.Hash(ctx, b.ID, offset)
		if cancel(); err == nil {
			return hash, nil
		}
	}
	return Hash{}, err
}

// Kept returns the hash of a committed entry from this node's log.
func (p *Peers) Kept(offset int64) (Hash, error) {
	if st := p.Meta.Status(); offset == st.End-1 && offset < st.Commit { // known even if only an image has the entry
		return st.LastHash, nil
	}
	start := p.Meta.StartOffset()
	entries, _, err := p.Meta.ReadEntries(max(offset, start), 1)
	switch {
	case offset < start-1:
		return Hash{}, fmt.Errorf("%w: it names %d, and the log begins at %d", ErrForgotten, offset, start)
	case err != nil:
		return Hash{}, err
	case len(entries) == 0:
		return Hash{}, fmt.Errorf("%w: %d", ErrBehind, offset)
	case offset < start:
		return entries[0].PrevHash, nil
	}
	return entries[0].Hash, nil
}

// Confirm implements Log.
func (l NodeLog) Confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askWait)
	defer cancel()
	_, err := l.Meta.Propose(ctx, func(*metadata.Image) ([]metadata.Event, error) { return nil, nil })
	return err
}
