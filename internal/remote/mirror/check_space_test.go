package mirror

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestTieredCopiesCountWithTheirLocalRetention(t *testing.T) {
	r, log := newCheckRig(t), &memoryLog{metadata.Empty()}
	r.ctrl, r.disk = newController(t, log, 3, metadata.MirrorVersion), controller.Usage{Capacity: 10 << 30}
	for _, d := range r.checkers {
		d.o.Controller = r.ctrl.Mirrors
	}
	apply := func(ev metadata.Event) {
		must(log.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{ev}, nil }))
	}
	fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "clicks"))
	defer fake.Close()
	fake.ControlKey(kmsg.DescribeLogDirs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
		resp.Dirs = []kmsg.DescribeLogDirsResponseDir{{Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "clicks",
			Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: 1 << 40}}}}}}
		return resp, nil, true
	})
	m := metadata.Mirror{Name: "m", ID: uuid.New(), Bootstrap: fake.ListenAddrs(), Tier: []string{"c*"}}
	refused := func(m metadata.Mirror, text string) {
		t.Helper()
		if got := r.check(m).Obstacles; !strings.Contains(strings.Join(got, "\n"), text) {
			t.Errorf("no obstacle says %q: %q", text, got)
		}
	}
	refused(m, "--tier is not available at metadata.version 4")
	apply(&metadata.VersionFinalized{MetadataVersion: metadata.MirrorTierVersion})
	refused(m, "--tier needs a store")
	apply(&metadata.StoreCreated{URL: "/store", TimestampMs: 1})
	refused(metadata.Mirror{Bootstrap: m.Bootstrap}, "with --tier")
	if got := r.check(m); len(got.Obstacles) > 0 || got.Tiered != 1 || got.Bytes != 1<<40 || got.DiskPercent != 5 {
		t.Errorf("%+v", got)
	}

	must(r.ctrl.Mirrors.CreateMirror(t.Context(), m, false))
	for _, tt := range []struct{ topic, setting, value, local string }{{"clicks", "retention.bytes", "-1", "134217728"},
		{"crumbs", "retention.bytes", "1000", "1000"}, {"customers", "cleanup.policy", "compact,delete", ""}, {"orders", "retention.bytes", "-1", ""}} {
		topics := []controller.NewMirrorTopic{{Name: tt.topic, SourceEpochs: []int32{0}, Configs: map[string]string{tt.setting: tt.value}}}
		err := must(r.ctrl.Mirrors.CreateMirrorTopics(t.Context(), m.ID, topics, false))[0].Err
		own := log.im.Config(metadata.ResourceTopic, tt.topic)
		if err != nil || own["local.retention.bytes"] != tt.local || (own["remote.storage.enable"] == "true") != (tt.local != "") {
			t.Errorf("%s: %v, %v", tt.topic, own, err)
		}
	}
}
