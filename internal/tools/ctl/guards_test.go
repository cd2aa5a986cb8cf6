package ctl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/uuid"
)

// withhold makes the cluster have the topic payroll on its disk, and deny it in Metadata.
func withhold(cl *kfake.Cluster) {
	answer(cl, kmsg.DescribeLogDirs, func(req *kmsg.DescribeLogDirsRequest) kmsg.Response {
		return &kmsg.DescribeLogDirsResponse{Version: req.Version,
			Dirs: []kmsg.DescribeLogDirsResponseDir{{Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "payroll"}}}}}
	})
	cl.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		req := kreq.(*kmsg.MetadataRequest)
		if len(req.Topics) != 1 || *req.Topics[0].Topic != "payroll" {
			return nil, nil, false
		}
		return &kmsg.MetadataResponse{Version: req.Version,
			Topics: []kmsg.MetadataResponseTopic{{Topic: req.Topics[0].Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code}}}, nil, true
	})
}

// Kafka does not tell the state of a topic that the user may not describe. Waiting does not help then.
func TestStatusWithoutAllTopics(t *testing.T) {
	cl, sh := newShell(t)
	withhold(cl)
	for args, code := range map[string]int{"status": cli.ExitDenied, "status --exit-when-healthy --timeout 1h": cli.ExitDenied,
		"status --can-stop 0 --wait": cli.ExitNo, "doctor": cli.ExitNo} {
		if r := sh.run(t, strings.Fields(args)...); r.code != code || !strings.Contains(r.out, "may not describe at least 1 topic") || strings.Contains(r.out, "HEALTHY") {
			t.Errorf("%s: %+v", args, r)
		}
	}
}

// payrollImage returns the response to GetImage of a cluster whose node 0 has the only replica of the topic payroll.
func payrollImage(t *testing.T) *chronikapi.GetImageResponse {
	b := metadata.NewBatch(metadata.Empty())
	for i, ev := range []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "c-test", MetadataVersion: 3, Founders: []metadata.Voter{{DiskID: uuid.UUID{1}}}},
		&metadata.BrokerRegistered{BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
		&metadata.TopicCreated{Name: "payroll", TopicID: uuid.UUID{2}, Partitions: []metadata.PartitionState{{Replicas: []int32{0}, ISR: []int32{0}}}},
	} {
		if err := b.Apply(int64(i), ev); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	var encoded bytes.Buffer
	if err := im.Encode(&encoded); err != nil {
		t.Fatal(err)
	}
	return &chronikapi.GetImageResponse{Hash: im.Hash().Bytes(), Image: encoded.Bytes()}
}

// Nodes of an earlier release send no outline and do not protect only copies. The tool then reads the image, or else gives no answer.
func TestHiddenTopicsOfAnEarlierRelease(t *testing.T) {
	image, denied := payrollImage(t), &chronikapi.GetImageResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	for _, c := range []struct {
		image      *chronikapi.GetImageResponse
		args, want string
		code       int
	}{
		{image, "cluster replace-disk 0 --yes", "only copy on the lost disk: payroll-0", cli.ExitUsage},
		{image, "status --can-stop 0", "1 partition has no replica on another node", cli.ExitNo},
		{denied, "cluster replace-disk 0 --yes", "cannot tell what is lost", cli.ExitDenied},
		{denied, "status", "UNKNOWN", cli.ExitDenied},
	} {
		cl, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
			switch req := kreq.(type) {
			case *chronikapi.GetImageRequest:
				return c.image
			case *chronikapi.NodeInfoRequest:
				return &chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None}
			case *chronikapi.AddNodeRequest:
				if !req.ValidateOnly {
					t.Error("the disk is replaced")
				}
			}
			return kreq.ResponseKind()
		})
		withhold(cl)
		if r := sh.run(t, strings.Fields(c.args)...); r.code != c.code || !strings.Contains(r.out+r.err, c.want) {
			t.Errorf("%s: %+v", c.args, r)
		}
	}
}

func TestReplaceDiskAcceptsWhatItShows(t *testing.T) {
	only := []chronikapi.OnlyCopy{{Topic: "old", Partition: 2, Trashed: true, Single: true}}
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := acceptAll(kreq)
		if req, ok := kreq.(*chronikapi.AddNodeRequest); ok {
			r := resp.(*chronikapi.AddNodeResponse)
			r.Guarded, r.OnlyCopies = true, only
			if req.AcceptListed || !req.ValidateOnly && !slices.Equal(req.Accepted, only) {
				t.Errorf("%+v", req)
			}
		}
		return resp
	})
	for flag, code := range map[string]int{"--yes": cli.ExitUsage, "--accept-data-loss=c-test": 0} {
		if r := sh.run(t, "cluster", "replace-disk", "0", flag); r.code != code || !strings.Contains(r.err, "lost disk: old-2 (in the trash)") {
			t.Errorf("%s: %+v", flag, r)
		}
	}
}

func TestDeleteSaysWhenItIsFinal(t *testing.T) {
	for _, c := range []struct {
		partitions int32
		delayMs    int64
		flag, want string
	}{
		{1, 60_000, "--yes", "can be restored for"},
		{1, 60_000, "--now", "this is final: --now"},
		{1, 0, "--yes", "this is final: topic.delete.delay.ms is 0"},
		{chronikapi.MaxTrashPartitions + 1, 60_000, "--yes", "this is final for some or all"},
	} {
		_, sh := newChronikShell(t, func(kmsg.Request) kmsg.Response {
			return &chronikapi.DescribeTrashResponse{DelayMs: c.delayMs, Forecast: true}
		},
			kfake.SeedTopics(c.partitions, "orders"))
		r := sh.run(t, "topic", "delete", "orders", "--dry-run", c.flag)
		if r.code != 0 || !strings.Contains(r.err, c.want) || strings.Contains(r.err, "final") == strings.Contains(r.err, "can be restored") {
			t.Errorf("%+v: %+v", c, r)
		}
	}
}

// The dry run and the deletion repeat the controller's forecast, and offer a restoration only where it holds (F11).
func TestDeleteFollowsTheForecast(t *testing.T) {
	for forecast, want := range map[bool]string{true: "large: this is final: why\nthe others can be restored", false: "more than 85 % full"} {
		_, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
			resp := &chronikapi.DescribeTrashResponse{DelayMs: 60_000, Forecast: forecast}
			if r, ok := req.(*chronikapi.DescribeTrashRequest); ok && forecast {
				resp.Risks = []chronikapi.TrashRisk{{TopicID: r.Deleting[0].ID, Name: "large", Final: true, Reason: "this is final: why"}}
			}
			return resp
		}, kfake.SeedTopics(1, "large", "small"))
		plan, done := sh.run(t, "topic", "delete", "large", "small", "--dry-run"), sh.run(t, "topic", "delete", "large", "small", "--yes")
		if !strings.Contains(plan.err, want) || !strings.Contains(done.err, want) ||
			!strings.Contains(done.out, "restore small") || strings.Contains(done.out, "restore large") == forecast {
			t.Errorf("%+v\n%+v", plan, done)
		}
	}
}
