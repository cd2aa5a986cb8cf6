package metadata

import (
	"errors"
	"strconv"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrISRChangeRefused is wrapped by each definite refusal of an ISRChange: no copy of the change will be accepted, however late it arrives.
var ErrISRChangeRefused = errors.New("ISR change refused")

// ISRChange is a change of the ISR that the leader of a partition proposes to the controller. It is a compare-and-set on the leader epoch,
// the partition epoch and the incarnations of the members, all as they were when the leader measured. A retry repeats them unchanged.
type ISRChange struct {
	TopicID                                uuid.UUID
	Partition, LeaderEpoch, PartitionEpoch int32
	ISR                                    []int32
	// BrokerEpochs are the broker epochs of the members, in the order of ISR.
	BrokerEpochs []int64
	// Lost are brokers that lack acknowledged records: they cannot become, or remain, eligible leader replicas.
	Lost []int32 `json:",omitempty"`
	// Resign: the leader's log is damaged. One event removes it from the ISR and makes a member that is in service the leader.
	Resign bool `json:",omitempty"`
	// HandOver: To, a member of the ISR that has the leader's whole log, becomes the leader in a new epoch; see the type HandOver.
	HandOver bool  `json:",omitempty"`
	To       int32 `json:",omitempty"`
	// Yield: To, a member of the ISR that the leader cannot reach, becomes the leader in a new epoch if the controller agrees (H6).
	// Withdrawn: the leader no longer wants that, and asks for a refusal. A retry may set it. Both need ProgressVersion.
	Yield     bool `json:",omitempty"`
	Withdrawn bool `json:",omitempty"`
}

// HandOver asks broker From, which leads a partition in LeaderEpoch, to hand it over to replica To (G20). When To has the whole log, From
// proposes it as the leader of the next epoch (ISRChange.HandOver).
type HandOver struct {
	TopicID                uuid.UUID
	Partition, LeaderEpoch int32
	From, To               int32
}

// MinISR returns how many in-sync replicas a partition of the topic needs before a record counts as acknowledged: min.insync.replicas of
// the topic or else of the cluster, but never more than the partition has replicas. It depends only on the image, so that the controller
// and every leader compute the same number.
func (im *Image) MinISR(topic string, replicas int) int {
	v, ok := im.Config(ResourceTopic, topic)[config.MinInsyncReplicas]
	if !ok {
		v = im.Config(ResourceBroker, "")[config.MinInsyncReplicas]
	}
	n, err := strconv.Atoi(v) // "" if it is not set
	if err != nil || n < 1 {
		n = 1
	}
	return min(n, max(replicas, 1))
}

// InService reports whether a broker can become a leader: it is registered, not fenced and not stopping.
func (im *Image) InService(id int32) bool {
	b := im.Broker(id)
	return b != nil && !b.Fenced && !b.Stopping
}
