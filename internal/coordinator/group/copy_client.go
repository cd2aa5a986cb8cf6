package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

const (
	// A call ends with the group with which it reaches copyCallBytes, or has copyCallGroups.
	copyCallGroups = 2000
	copyCallBytes  = 1 << 20
	// copyCallTimeout bounds one call. No attempt begins after copyRetryFor.
	copyCallTimeout = 6 * time.Second
	copyRetryFor    = 3 * time.Second
	copyRetryDelay  = 100 * time.Millisecond
)

var (
	errMalformedCall = errors.New("malformed message about copied offsets")
	errNoCoordinator = fmt.Errorf("%w: its partition of %s has no leader", statelog.ErrNotAvailable, TopicName)
)

// CopyClient carries the offsets that mirrors copy to the coordinators of their groups, on this node or others (X10).
type CopyClient struct {
	NodeID      int32
	Coordinator *Coordinator
	Image       func() *metadata.Image
	Mesh        peer.Calls

	create atomic.Pointer[func(context.Context) error]
}

// Serve answers the calls of other nodes.
func (c *CopyClient) Serve() {
	c.Mesh.Handle(peer.MethodCopyOffsets, func(ctx context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
		return c.answer(ctx, payload)
	})
}

// CreateWith sets the function that creates TopicName when the first offset is to be stored.
func (c *CopyClient) CreateWith(create func(context.Context) error) { c.create.Store(&create) }

func (c *CopyClient) answer(ctx context.Context, payload []byte) ([]byte, error) {
	r := codec.NewReader(payload)
	kind, offset := r.Int8(), r.Int64()
	if c.Image().Offset() < offset { // it may lack a topic, or a cut-over
		return nil, errors.New("the coordinator's metadata is behind")
	}
	switch kind {
	case callStore:
		if req := readCopyRequest(r); r.Close() == nil {
			return appendCopyResults(nil, c.Coordinator.storeCopies(ctx, req)), nil
		}
	case callSearch:
		if s := readSearch(r); r.Close() == nil {
			found, err := c.Coordinator.search(ctx, s)
			return appendFound(nil, found), err
		}
	case callShare:
		if group, starts := readShareStarts(r); r.Close() == nil {
			return appendShareResult(c.Coordinator.copyShareStarts(ctx, c.Image(), group, starts)), nil
		}
	}
	return nil, errMalformedCall
}

func callHeader(kind int8, im *metadata.Image) []byte {
	return kbin.AppendInt64(kbin.AppendInt8(nil, kind), im.Offset())
}

// call sends a payload to a node and decodes the answer. Its errors are statelog.Retriable.
func call[T any](ctx context.Context, c *CopyClient, node int32, payload []byte, read func(*codec.Reader) []T) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, copyCallTimeout)
	defer cancel()
	var err error
	switch node {
	case metadata.NoLeader:
		err = errNoCoordinator
	case c.NodeID:
		payload, err = c.answer(ctx, payload)
	default:
		payload, err = c.Mesh.Call(ctx, node, peer.MethodCopyOffsets, payload)
	}
	if err != nil {
		return nil, statelog.Unavailable(err)
	}
	r := codec.NewReader(payload)
	if all := read(r); r.Close() == nil {
		return all, nil
	}
	return nil, statelog.Unavailable(errMalformedCall)
}

// retry calls attempt until it reports that it is done, or copyRetryFor has passed.
func retry(ctx context.Context, attempt func() (done bool)) {
	for began := time.Now(); !attempt() && time.Since(began) < copyRetryFor; {
		if pause.For(ctx, copyRetryDelay) != nil {
			return
		}
	}
}

// Store sends the offsets of a round to their coordinators, and returns the result for each group.
func (c *CopyClient) Store(ctx context.Context, r *copied.Request) []copied.Result {
	results := make([]copyResult, len(r.Groups))
	var open []int
	exists := c.Image().Topic(TopicName) != nil
	for i := range r.Groups {
		if exists || len(r.Groups[i].Offsets) > 0 { // otherwise there is nothing to store or to delete
			open = append(open, i)
		}
	}
	if len(open) > 0 {
		retry(ctx, func() bool {
			c.attempt(ctx, r, open, results)
			open = slices.DeleteFunc(open, func(i int) bool { return !results[i].retry })
			return len(open) == 0
		})
	}
	plain := make([]copied.Result, len(results))
	for i := range results {
		plain[i] = results[i].Result
	}
	return plain
}

// attempt sends the groups with the indexes in open, and sets their results.
func (c *CopyClient) attempt(ctx context.Context, r *copied.Request, open []int, results []copyResult) {
	im, err := c.imageWithTopic(ctx)
	if err != nil {
		failCopies(results, open, err)
		return
	}
	partitions, byNode := im.Topic(TopicName).Partitions, map[int32][]int{}
	for _, i := range open {
		leader := partitions[statelog.PartitionOf(r.Groups[i].ID, int32(len(partitions)))].Leader
		byNode[leader] = append(byNode[leader], i)
	}
	var wg sync.WaitGroup
	for node, indexes := range byNode {
		wg.Go(func() { c.storeAt(ctx, im, node, r, indexes, results) })
	}
	wg.Wait()
}

func failCopies(results []copyResult, indexes []int, err error) {
	failed := copyFailed(statelog.Unavailable(err))
	for _, i := range indexes {
		results[i] = failed
	}
}

// imageWithTopic returns metadata that has TopicName, which it creates if necessary.
func (c *CopyClient) imageWithTopic(ctx context.Context) (*metadata.Image, error) {
	if create := c.create.Load(); create != nil && c.Image().Topic(TopicName) == nil {
		if err := (*create)(ctx); err != nil {
			_ = pause.For(ctx, time.Second) // each attempt is logged
			return nil, fmt.Errorf("cannot create %s: %w", TopicName, err)
		}
	}
	if im := c.Image(); im.Topic(TopicName) != nil {
		return im, nil
	}
	return nil, fmt.Errorf("%s does not exist yet", TopicName)
}

// storeAt sends groups to one node, in calls of bounded size.
func (c *CopyClient) storeAt(ctx context.Context, im *metadata.Image, node int32, r *copied.Request, indexes []int, results []copyResult) {
	for len(indexes) > 0 {
		part := copied.Request{Tag: r.Tag, Last: r.Last, Complete: r.Complete}
		for bytes := 0; len(part.Groups) < min(len(indexes), copyCallGroups) && bytes < copyCallBytes; {
			g := r.Groups[indexes[len(part.Groups)]]
			part.Groups, bytes = append(part.Groups, g), bytes+len(g.ID)
			for _, o := range g.Offsets {
				bytes += 32 + len(o.Metadata)
			}
		}
		some, err := call(ctx, c, node, appendCopyRequest(callHeader(callStore, im), &part), readCopyResults)
		if err == nil && len(some) != len(part.Groups) {
			err = errMalformedCall
		}
		if err != nil {
			failCopies(results, indexes, err)
			return
		}
		for k := range some {
			results[indexes[k]] = some[k]
		}
		indexes = indexes[len(some):]
	}
}

// CommittedHere returns the groups that have committed offsets in these topics in this cluster, sorted by group. It fails unless all
// coordinators answer.
func (c *CopyClient) CommittedHere(ctx context.Context, topics []uuid.UUID) ([]OwnOffsets, error) {
	found, err := c.search(ctx, topics, false)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(found, func(a, b OwnOffsets) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), codec.CompareTopics(a.Topic, b.Topic))
	})
	return found, nil
}

// GroupsWithCopies returns the groups that have copied offsets in these topics. With an error it returns those that it has found.
func (c *CopyClient) GroupsWithCopies(ctx context.Context, topics []uuid.UUID) ([]string, error) {
	found, err := c.search(ctx, topics, true)
	ids := make([]string, len(found))
	for i := range found {
		ids[i] = found[i].Group
	}
	return ids, err
}

func (c *CopyClient) search(ctx context.Context, topics []uuid.UUID, copies bool) (found []OwnOffsets, err error) {
	retry(ctx, func() bool {
		found, err = nil, nil
		im, byNode := c.Image(), map[int32][]int32{}
		if t := im.Topic(TopicName); t != nil {
			for n, p := range t.Partitions {
				byNode[p.Leader] = append(byNode[p.Leader], int32(n))
			}
		}
		var wg sync.WaitGroup
		var mu sync.Mutex // protects found and err
		for node, partitions := range byNode {
			wg.Go(func() {
				some, failed := call(ctx, c, node, appendSearch(callHeader(callSearch, im), &offsetSearch{partitions, topics, copies}), readFound)
				mu.Lock()
				defer mu.Unlock()
				found, err = append(found, some...), cmp.Or(err, failed)
			})
		}
		wg.Wait()
		return err == nil
	})
	if err != nil {
		err = fmt.Errorf("cannot ask all group coordinators of this cluster: %w", err)
	}
	return found, err
}
