package controller

import (
	"cmp"
	"context"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file keeps changes of many thousand partitions short.

// proposeAhead is proposeParts for a change that clients wait for. It proposes each part as soon as the previous one is appended, not
// when it is committed and applied. Otherwise leaders would meanwhile propose the rest themselves, which costs far more. decide is never
// called concurrently.
func (c *Controller) proposeAhead(ctx context.Context, what string, decide func(im *metadata.Image) ([]metadata.Event, error)) error {
	more, rest := false, make(chan error, 1)
	var once sync.Once
	next := func() {
		if more {
			once.Do(func() { go func() { rest <- c.proposeAhead(ctx, what, decide) }() })
		}
	}
	err := c.propose(metalog.NotifyPlaced(ctx, next), what, firstPart(decide, &more))
	if err == nil {
		next()
	}
	once.Do(func() { rest <- nil })
	return cmp.Or(err, <-rest)
}

// partitionImages provides the images for a draft in which each item reads and changes one partition. draft.image would copy the topic
// for each of them.
type partitionImages struct {
	d    *draft
	seen map[partitionKey]bool // since the events of the draft were last applied
}

type partitionKey struct {
	topic     uuid.UUID
	partition int32
}

// of returns an image in which a partition is as the draft leaves it. Other partitions may be as they were before.
func (x *partitionImages) of(topic uuid.UUID, partition int32) *metadata.Image {
	key := partitionKey{topic, partition}
	if x.seen == nil || x.seen[key] {
		x.d.image()
		x.seen = map[partitionKey]bool{}
	}
	x.seen[key] = true
	return x.d.base
}
