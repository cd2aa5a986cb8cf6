package fetcher

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Nothing uploads here, as during an outage of the store.
func TestTieredCopyWaitsForTheStore(t *testing.T) {
	run(t, func(r *rig) {
		id := uuid.UUID{10}
		r.must(r.apply(&metadata.VersionFinalized{MetadataVersion: metadata.MirrorTierVersion}, &metadata.StoreCreated{URL: "/store", TimestampMs: 1},
			&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "tiers", ID: id, Bootstrap: r.source.ListenAddrs(), SourceClusterID: "source", Tier: []string{"t"}}},
			&metadata.TopicCreated{Name: "t", TopicID: uuid.New(), TimestampMs: time.Now().UnixMilli(),
				Mirror:     &metadata.MirrorOrigin{MirrorID: id, MirrorName: "tiers", SourceName: "t"},
				Configs:    map[string]string{"remote.storage.enable": "true", "local.retention.bytes": "1", "retention.bytes": "-1"},
				Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, FirstEpoch: metadata.MirrorEpochGap}}}))
		progress := func() Progress {
			time.Sleep(10 * time.Second)
			all, err := r.Progress(r.Context(), 2, Query{Mirror: id})
			r.must(err)
			return all[0]
		}
		for range 16 {
			r.produce("t", 0, strings.Repeat("x", 512<<10))
			time.Sleep(time.Second)
		}
		if p := progress(); p.End < 8 || p.End > 10 || p.Error != errUnstored.Error() {
			r.Errorf("with 4 MiB to upload: %+v", p)
		}
		r.must(r.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t",
			Set: map[string]string{"local.retention.bytes": "100000000"}}))
		if p := progress(); p.End != 16 || p.Error != "" {
			r.Errorf("with a higher limit: %+v", p)
		}
	}, kfake.SeedTopics(1, "t"))
}
