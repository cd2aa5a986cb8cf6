package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// localRecords returns the end of partition 0, and how many of its records are on the leader's disk.
func (s *side) localRecords(topic string) (end, local int64, err error) {
	ends, err := s.adm.ListEndOffsets(s.ctx(), topic) // first, so that local is never too high
	starts, startErr := s.adm.ListLocalLogStartOffsets(s.ctx(), topic)
	if err = errors.Join(err, startErr, ends.Error(), starts.Error()); err != nil {
		return 0, 0, err
	}
	return ends[topic][0].Offset, ends[topic][0].Offset - starts[topic][0].Offset, nil
}

// The retention check keeps its default of five minutes, so only the mirror causes uploads (X26).
func TestTieredCopyOutlastsAStoreOutage(t *testing.T) {
	if testing.Short() {
		t.Skip("copies 80 MiB between two clusters")
	}
	t.Parallel()
	const records, recordBytes, localBytes = 320, 256 << 10, 8 << 20
	dir, _ := teststore.Dir(t)
	store := teststore.Serve(t, dir)
	old, next := startChronik(t, 1, ""), startOnStore(t, 3, store.Env("copy"), "")
	req := createRequest("old", old)
	req.Tier = []string{"c*"}
	next.eventually("create", func() error { // refused until the cluster has created its folder in the store
		resp := ask[*chronikapi.CreateMirrorResponse](next, req)
		return differ(append(resp.Obstacles, resp.ErrorMessage), []string{""})
	})
	old.createTopic("clicks", 1)
	old.createTopic("customers", 1, "cleanup.policy=compact")
	old.createTopic("orders", 1)
	next.awaitFollowing("old", 3)
	for topic, want := range map[string]string{"clicks": "true", "customers": "false", "orders": "false"} {
		next.eventually("the tiering of "+topic, func() error { return differ(next.setting(topic, "remote.storage.enable"), want) })
	}
	resp, err := next.adm.AlterTopicConfigs(next.ctx(), []kadm.AlterConfig{{Name: "local.retention.bytes", Value: new(fmt.Sprint(localBytes))}}, "clicks")
	next.must(err)
	next.must(resp[0].Err)

	store.Intercept(func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
		teststore.Refuse(w, http.StatusServiceUnavailable, "ServiceUnavailable", "down")
	})
	value := func(n int64) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", n), recordBytes/8) }
	producer := old.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for n := range int64(records) {
		old.must(producer.ProduceSync(old.ctx(), &kgo.Record{Topic: "clicks", Value: value(n)}).FirstErr())
	}
	next.awaitStatus("old", "the copy waits", func(m *chronikapi.MirrorStatus) bool { return strings.Contains(m.Topics[0].Error, "waits for uploads") })
	old.must(old.write(old.cl, "orders", 0, "a"))
	next.await("orders", 0, "0=a")
	end, _, err := next.localRecords("clicks")
	if next.must(err); end*recordBytes > 3*localBytes {
		t.Fatalf("%d records were copied without a store", end)
	}

	store.Intercept(nil)
	var most int64
	next.eventually("the copy continues", func() error {
		end, local, err := next.localRecords("clicks")
		most = max(most, local)
		return errors.Join(err, differ(end, records))
	})
	t.Logf("the copy waited at %d MiB, and had at most %d MiB on disk", end*recordBytes>>20, most*recordBytes>>20)
	if most*recordBytes > 3*localBytes+32<<20 { // each of three parts may be exceeded by a fetch or a segment
		t.Errorf("%d records were on the disk", most)
	}
	reader := next.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"clicks": {0: kgo.NewOffset().AtStart()}}))
	for ctx, n := next.ctx(), int64(0); n < records; {
		fetches := reader.PollFetches(ctx)
		next.must(fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset != n || !bytes.Equal(r.Value, value(n)) {
				t.Fatalf("record %d has offset %d and begins with %.8s", n, r.Offset, r.Value)
			}
			n++
		}
	}
}
