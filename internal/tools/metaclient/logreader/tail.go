package logreader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// maxPollEntries is the maximum number of entries that Poll returns.
const maxPollEntries = 5000

// tailSilence is the margin by which a tail's timeout exceeds the wait time of a fetch.
const tailSilence = 2 * time.Second

// retryPause is the time that Next waits after a temporary error.
const retryPause = 50 * time.Millisecond

// ErrOtherCluster is returned when the addresses lead to a different cluster than the one whose log was read so far.
var ErrOtherCluster = errors.New("another cluster answers at this address now")

// Tail reads the metadata log from an offset on, and then follows it.
type Tail struct {
	kafka *kgo.Client
	// Contact detects a silent cluster, which otherwise looks the same as an idle log.
	Contact *metaclient.Contact
	// Cluster is the ID of the cluster.
	Cluster string
	// Start is the log start offset and End the high watermark, both when the tail was opened.
	Start, End int64
	// SkipHeads leaves only offset and type of the entries with heads, which are most of the log of a cluster with a store.
	SkipHeads bool

	checked int64   // number of connections in Contact that are known to lead to Cluster
	entries []Entry // entries read but not returned yet
}

// OpenTail opens the log at an offset, or at its start if the offset is below that.
func OpenTail(ctx context.Context, c *metaclient.Client, from int64) (*Tail, error) {
	b, err := c.LogExtent(ctx)
	if err != nil {
		return nil, err
	}
	t := &Tail{Contact: metaclient.NewContact(), Cluster: b.Cluster, Start: b.Start, End: b.End}
	t.kafka, err = c.With(
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{metaclient.MetadataTopic: {0: kgo.NewOffset().At(max(from, b.Start))}}),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.FetchMinBytes(1),
		kgo.RequestTimeoutOverhead(tailSilence), // after this time the client looks up the leader again
		kgo.KeepRetryableFetchErrors(), kgo.WithHooks(t.Contact),
	)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Poll returns the next entries, at least one. After most errors the caller may call Poll again. ErrOtherCluster is final.
func (t *Tail) Poll(ctx context.Context) ([]Entry, error) {
	for {
		var failed error
		if len(t.entries) == 0 {
			fetches := t.kafka.PollRecords(ctx, maxPollEntries)
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			fetches.EachRecord(func(r *kgo.Record) { t.entries = append(t.entries, t.decode(r)) })
			for _, fe := range fetches.Errors() {
				failed = fe.Err
			}
		}
		if err := t.checkCluster(ctx); err != nil {
			return nil, err
		}
		if entries := t.entries; len(entries) > 0 {
			t.entries = nil
			return entries, nil
		}
		if failed != nil {
			return nil, metaclient.Explain("read the metadata log", failed)
		}
	}
}

func (t *Tail) decode(r *kgo.Record) Entry {
	if t.SkipHeads && metadata.EventType(r.Value) == typeHeads {
		return Entry{Offset: r.Offset, Type: typeHeads}
	}
	return decodeEntry(r)
}

// Next is like Poll, but retries temporary errors until ctx is done, and then returns the last one.
func (t *Tail) Next(ctx context.Context) ([]Entry, error) {
	var last error
	for {
		entries, err := t.Poll(ctx)
		switch {
		case err == nil:
			return entries, nil
		case ctx.Err() != nil:
			if last == nil {
				last = err
			}
			return nil, last
		case !metaclient.Temporary(err) && metaclient.Code(err) != cli.ExitUnreachable:
			return nil, err
		}
		last = err
		_ = pause.For(ctx, retryPause) // the next round sees that ctx is done
	}
}

// checkCluster checks that new connections lead to the same cluster. A server that was restarted with an empty directory has a different
// log, which may be longer than the one read so far.
func (t *Tail) checkCluster(ctx context.Context) error {
	opened := t.Contact.Connections()
	if opened == t.checked {
		return nil
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	m, err := req.RequestWith(ctx, t.kafka)
	if err != nil {
		return metaclient.Explain("read the metadata log", err)
	}
	var now string
	if m.ClusterID != nil {
		now = *m.ClusterID
	}
	if now != t.Cluster {
		return &cli.Error{Code: cli.ExitFailed, What: "read the metadata log", Err: fmt.Errorf("%w: %s instead of %s", ErrOtherCluster, now, t.Cluster)}
	}
	t.checked = opened
	return nil
}

// Close closes the tail's connections.
func (t *Tail) Close() { metaclient.CloseWithin(t.kafka.Close) }
