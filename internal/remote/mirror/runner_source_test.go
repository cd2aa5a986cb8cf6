package mirror

import (
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestReadsThroughTheClient(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "t", "recreated"))
	must(err)
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	must(err)
	defer client.Close()
	must(client.ProduceSync(ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr())
	must(kadm.NewClient(client).CommitAllOffsets(ctx, "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1, LeaderEpoch: -1, Metadata: "m"}}}))
	pool := source.NewPool(source.Options{})
	defer pool.Close()
	s := &clientReader{client: func() *source.Client { return pool.Client(source.Spec{Name: "m", Bootstrap: cluster.ListenAddrs()}) }}

	for _, other := range []metadata.MirrorOrigin{{SourceName: "missing"}, {SourceName: "recreated", SourceID: uuid.UUID{1}}} {
		if ends, err := s.Ends(ctx, []metadata.MirrorOrigin{{SourceName: "t"}, other}); err == nil || !reflect.DeepEqual(ends, []round.Position{{Name: t0, Offset: 2}}) {
			t.Errorf("ends with topic %s: %+v (%v)", other.SourceName, ends, err)
		}
	}
	for _, when := range []string{"before", "after"} {
		got := s.Offsets(ctx, []string{"g", "deleted"}, true)
		if got[0].Err != nil || !reflect.DeepEqual(got[0].Offsets, []round.Offset{{Name: t0, Offset: 1, Metadata: "m"}}) || got[1].Err != nil || len(got[1].Offsets) > 0 {
			t.Errorf("offsets %s a listing: %+v", when, got)
		}
		if listed, err := s.Groups(ctx); err != nil || len(listed) != 1 || listed[0].Members {
			t.Errorf("groups: %+v (%v)", listed, err)
		}
	}

	// A group that the login may not describe is not listed. It must not look like one that was deleted.
	cluster.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "hidden", ErrorCode: kerr.GroupAuthorizationFailed.Code}}
		return resp, nil, true
	})
	if got := s.Offsets(ctx, []string{"hidden"}, true); source.KindOf(got[0].Err) != source.Denied {
		t.Errorf("hidden group: %+v", got)
	}
}
