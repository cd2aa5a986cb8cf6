package kafkaserver

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A failover of many partitions takes longer, so Metadata waits longer for it. An outdated answer would make the client back off.
func TestMetadataWaitsLongerInALargeCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := newTrio(t)
		if resp := tr.dial(1).ask(7, createRequest("t", 3000, 1)).(*kmsg.CreateTopicsResponse); resp.Topics[0].ErrorCode != 0 {
			t.Fatal(code(resp.Topics[0].ErrorCode))
		}
		tr.nodes[1].suspects.Store(&[]int32{3})
		fenced := make(chan error, 1)
		time.AfterFunc(suspectWait+suspectPoll+10*time.Millisecond, func() {
			fenced <- tr.nodes[0].ctl.FenceBroker(t.Context(), 3, tr.nodes[0].image().Broker(3).Epoch)
		})
		for _, p := range tr.dial(2).ask(12, metadataRequest(false, "t")).(*kmsg.MetadataResponse).Topics[0].Partitions {
			if p.Leader == 3 {
				t.Errorf("partition %d is led by the node that has failed", p.Partition)
				break
			}
		}
		if err := <-fenced; err != nil {
			t.Error(err)
		}
	})
}
