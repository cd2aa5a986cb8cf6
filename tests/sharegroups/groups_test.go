package sharegroups

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const group, topic = "workers", "jobs"

type rig struct {
	*testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	client  *kgo.Client
	admin   *kadm.Client
}

func newRig(t *testing.T) *rig {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &rig{t, ctx, c, client, kadm.NewClient(client)}
}

// until repeats an attempt until it succeeds.
func (r *rig) until(what string, attempt func() error) {
	r.Helper()
	if err := poll.Retry(r.ctx, attempt); err != nil {
		r.Fatalf("%s: %v", what, err)
	}
}

func (r *rig) coordinator() int32 {
	var found kadm.FindCoordinatorResponse
	r.until("find the coordinator", func() error {
		found = r.admin.FindGroupCoordinators(r.ctx, group)[group]
		return found.Err
	})
	return found.NodeID
}

// ask sends a request to the group's coordinator until the error code that code finds in the response is final, and checks that.
func ask[R kmsg.Response](r *rig, req kmsg.Request, want error, code func(R) int16) (resp R) {
	r.Helper()
	r.until(kmsg.NameForKey(req.Key()), func() error {
		got, err := r.client.Broker(int(r.coordinator())).Request(r.ctx, req)
		if err != nil {
			return err
		}
		resp = got.(R)
		if err = kerr.ErrorForCode(code(resp)); kerr.IsRetriable(err) {
			return err
		}
		if !errors.Is(err, want) {
			r.Fatalf("%s: %v, want %v: %+v", kmsg.NameForKey(req.Key()), err, want, resp)
		}
		return nil
	})
	return resp
}

type member struct {
	id         string
	epoch      int32
	partitions int
}

func (r *rig) beat(m *member) {
	r.Helper()
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: m.id, MemberEpoch: m.epoch}
	if m.epoch == 0 {
		req.SubscribedTopicNames = []string{topic}
	}
	resp := ask(r, req, nil, func(resp *kmsg.ShareGroupHeartbeatResponse) int16 { return resp.ErrorCode })
	if m.epoch = resp.MemberEpoch; resp.Assignment != nil {
		m.partitions = 0
		for _, t := range resp.Assignment.TopicPartitions {
			m.partitions += len(t.Partitions)
		}
	}
}

func (r *rig) await(m *member, partitions int) {
	r.Helper()
	r.until("assignment", func() error {
		if r.beat(m); m.partitions != partitions {
			return fmt.Errorf("%+v, want %d partitions", m, partitions)
		}
		return nil
	})
}

func (r *rig) leave(m *member) {
	m.epoch = -1
	r.beat(m)
	m.epoch, m.partitions = 0, 0
}

func (r *rig) describe(want error) kmsg.ShareGroupDescribeResponseGroup {
	r.Helper()
	return ask(r, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}, want,
		func(resp *kmsg.ShareGroupDescribeResponse) int16 { return resp.Groups[0].ErrorCode }).Groups[0]
}

// expectOffsets waits for the start offset and the lag of each partition.
func (r *rig) expectOffsets(want string) {
	r.Helper()
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	r.until("offsets", func() error {
		var got []string
		for _, t := range ask(r, req, nil, func(resp *kmsg.DescribeShareGroupOffsetsResponse) int16 { return resp.Groups[0].ErrorCode }).Groups[0].Topics {
			for _, p := range t.Partitions {
				got = append(got, fmt.Sprintf("%d/%d", p.StartOffset, p.Lag))
			}
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("%q, want %q", got, want)
		}
		return nil
	})
}

func (r *rig) reset(want error, starts ...int64) {
	r.Helper()
	t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
	for p, start := range starts {
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(p), StartOffset: start})
	}
	ask(r, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{t}}, want,
		func(resp *kmsg.AlterShareGroupOffsetsResponse) int16 { return resp.ErrorCode })
}

func (r *rig) deleteGroup(want error) {
	r.Helper()
	ask(r, &kmsg.DeleteGroupsRequest{Groups: []string{group}}, want, func(resp *kmsg.DeleteGroupsResponse) int16 { return resp.Groups[0].ErrorCode })
}

func (r *rig) produce(partitions, records int32) {
	for i := range partitions * records {
		r.client.Produce(r.ctx, &kgo.Record{Topic: topic, Partition: i % partitions}, func(_ *kgo.Record, err error) {
			if err != nil {
				r.Error(err)
			}
		})
	}
	if err := r.client.Flush(r.ctx); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) expectMetric(line string) {
	r.until("metrics", func() error {
		_, body, err := r.cluster.Nodes[r.coordinator()-1].Get("/metrics")
		if err == nil && !strings.Contains(body, line+"\n") {
			err = errors.New("no " + line)
		}
		return err
	})
}

func TestLifeOfAShareGroup(t *testing.T) {
	r, m := newRig(t), &member{id: "m"}
	r.beat(m) // before its topic exists
	if _, err := r.admin.CreateTopic(r.ctx, 3, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	r.await(m, 3)
	r.produce(3, 10)
	r.reset(kerr.NonEmptyGroup, 1)
	r.deleteGroup(kerr.NonEmptyGroup)
	r.leave(m)
	r.reset(nil, 1, 2, 3)
	r.expectOffsets("1/9 2/8 3/7")
	r.expectMetric(`chronik_group_lag_records{group="workers",topic="jobs"} 24`)

	t.Log("an added partition starts at its beginning")
	r.await(m, 3)
	if _, err := r.admin.CreatePartitions(r.ctx, 1, topic); err != nil {
		t.Fatal(err)
	}
	r.await(m, 4)
	r.expectOffsets("1/9 2/8 3/7 0/0")

	t.Log("the coordinator fails")
	before := r.describe(nil)
	r.cluster.Nodes[r.coordinator()-1].Kill()
	r.beat(m)
	if after := r.describe(nil); !reflect.DeepEqual(before, after) || m.epoch != before.GroupEpoch {
		t.Fatalf("%+v became %+v, with %+v", before, after, m)
	}
	r.expectOffsets("1/9 2/8 3/7 0/0")

	t.Log("the group is deleted and created again, with a node down")
	r.leave(m)
	r.deleteGroup(nil)
	r.describe(kerr.GroupIDNotFound)
	r.expectOffsets("")
	r.reset(nil, 5)
	r.expectOffsets("5/5 -1/-1 -1/-1 -1/-1")
	deletion := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}, {Topic: "other"}}}
	resp := ask(r, deletion, nil, func(resp *kmsg.DeleteShareGroupOffsetsResponse) int16 { return resp.ErrorCode })
	if resp.Topics[0].ErrorCode != 0 || resp.Topics[1].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("deletion of offsets: %+v", resp)
	}
	r.await(m, 4)
	r.expectOffsets("-1/-1 -1/-1 -1/-1 -1/-1")

	t.Log("the topic goes into the trash and comes back")
	r.leave(m)
	r.reset(nil, 4, 4, 4, 0)
	r.await(m, 4)
	if _, err := r.admin.DeleteTopic(r.ctx, topic); err != nil {
		t.Fatal(err)
	}
	r.await(m, 0)
	r.expectOffsets("")
	if _, err := r.cluster.Expect(r.ctx, 0, "topic restore --yes "+topic); err != nil {
		t.Fatal(err)
	}
	r.await(m, 4)
	r.expectOffsets("4/6 4/6 4/6 0/0")
}
