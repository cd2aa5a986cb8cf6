package records

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	maxBatchBytes  = 1 << 20  // of several records
	maxRecordBytes = 96 << 20 // fits into the largest request that Kafka accepts by default
	maxSizedTopics = 10_000   // whose limit is looked up
)

// sizes keeps batches within each topic's max.message.bytes. A record that does not fit is sent alone, and the cluster decides. This works
// without the right to read settings, and a refusal affects no other record. mu guards limits, which the client library reads.
type sizes struct {
	stated int32 // by the user, or 0
	mu     sync.Mutex
	limits map[string]int32 // 0 if unknown
}

func (s *sizes) limit(topic string) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(max(cmp.Or(s.stated, s.limits[topic], maxBatchBytes), 512), maxRecordBytes) // the client library accepts no less
}

func (s *sizes) batchBytes(topic string) int32 { return min(s.limit(topic), maxBatchBytes) }

// fits reports whether a record surely fits into a batch. It looks up the limit of a new topic. Only one goroutine calls it.
func (s *sizes) fits(ctx context.Context, c *metaclient.Client, r *kgo.Record) bool {
	if _, known := s.limits[r.Topic]; !known && s.stated == 0 && len(s.limits) < maxSizedTopics {
		limit := readLimit(ctx, c, r.Topic)
		s.mu.Lock()
		s.limits[r.Topic] = limit
		s.mu.Unlock()
	}
	size := 128 + len(r.Key) + len(r.Value) // with the headers of a batch and a record
	for _, h := range r.Headers {
		size += 10 + len(h.Key) + len(h.Value)
	}
	return size <= int(s.batchBytes(r.Topic))
}

// readLimit returns 0 if the limit cannot be read. It asks for the user's rights first, because nodes log each denial.
func readLimit(ctx context.Context, c *metaclient.Client, topic string) int32 {
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	m, err := c.Admin().Metadata(kadm.WithAuthorizedOps(ctx), topic)
	if t := m.Topics[topic]; err != nil || t.Err != nil || len(t.AuthorizedOperations) > 0 && !slices.Contains(t.AuthorizedOperations, kadm.OpDescribeConfigs) {
		return 0
	}
	all, _ := c.Admin().DescribeTopicConfigs(ctx, topic) // an error leaves the limit unknown
	for _, resource := range all {
		for _, setting := range resource.Configs {
			if n, err := strconv.ParseInt(setting.MaybeValue(), 10, 32); err == nil && setting.Key == "max.message.bytes" {
				return int32(n)
			}
		}
	}
	return 0
}
