package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// setShareStart sets the start of the share group workers in partition 0 of a topic.
func (s *side) setShareStart(topic string, offset int64) {
	s.t.Helper()
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	req.GroupID = "workers"
	req.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}}}
	s.eventually("set the start", func() error { return kerr.ErrorForCode(ask[*kmsg.AlterShareGroupOffsetsResponse](s, req).ErrorCode) })
}

// The group continues in the promoted topic, and a failover of the other one says how to make it continue (X24).
func TestShareGroupContinues(t *testing.T) {
	t.Parallel()
	old, next := startChronik(t, 1, ""), startChronik(t, 1, "")
	old.createTopic("jobs", 2)
	old.createTopic("mails", 1)
	for _, topic := range []string{"jobs", "mails"} {
		old.must(old.write(old.cl, topic, 0, "a", "b", "c"))
		old.setShareStart(topic, 2)
	}
	next.createMirror(createRequest("old", old))
	next.awaitFollowing("old", 2)
	done := next.cutOver(&chronikapi.CutOverMirrorRequest{Mirror: "old", Topics: []string{"jobs"}})
	next.must(differ(done.State, chronikapi.CutOverDone))

	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "workers"}}
	var starts []string
	for _, topic := range ask[*kmsg.DescribeShareGroupOffsetsResponse](next, req).Groups[0].Topics {
		for _, p := range topic.Partitions {
			starts = append(starts, fmt.Sprintf("%s/%d=%d", topic.Topic, p.Partition, p.StartOffset))
		}
	}
	next.check(fmt.Sprintf("the starts after the warnings %q", done.Warnings), differ(starts, []string{"jobs/0=2", "jobs/1=0"}))

	next.eventually("the plan of a failover", func() error {
		plan := ask[*chronikapi.CutOverMirrorResponse](next, &chronikapi.CutOverMirrorRequest{Mirror: "old", Failover: true, ValidateOnly: true})
		if text := strings.Join(plan.Warnings, "\n"); !strings.Contains(text, "group seek --type share --to 2 --yes -- workers mails:0") {
			return fmt.Errorf("the warnings are %q", text)
		}
		return nil
	})
}
