package kafkaserver

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFollowersDescribeProducers(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := newTrio(t)
		wantCode(t, "create", tr.dial(1).ask(7, createRequest("t", 1, 3)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
		synctest.Wait()
		req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		for id := range int32(3) {
			wantCode(t, "replica", tr.dial(id+1).ask(0, req).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ErrorCode, nil)
		}
	})
}
