package replica

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file reads Kafka's settings of replication throttles. throttle.go enforces them.

const (
	// unlimited is the rate of what is not throttled, and the default of the settings.
	unlimited = math.MaxInt64
	// asInItsFile stands for the rate that a follower's node was started with, which it reports on each stream.
	asInItsFile = -1
)

// throttled contains the rates that limit the pushes of a partition that this node leads, in bytes per second. It is immutable.
type throttled struct {
	leader    int64
	followers map[int32]int64 // those that are listed
}

// replicaList is the value of a topic's *.replication.throttled.replicas.
type replicaList struct {
	all   bool
	pairs map[[2]int32]bool // partition and broker
}

// listOf returns one of a topic's lists. It is empty until the throttles have an effect.
func listOf(im *metadata.Image, topic, name string) (l replicaList) {
	if im.Cluster().MetadataVersion < metadata.EffectiveSettingsVersion {
		return l
	}
	for _, item := range config.SplitList(im.Config(metadata.ResourceTopic, topic)[name]) {
		first, second, _ := strings.Cut(item, ":")
		n, errN := strconv.ParseInt(first, 10, 32)
		broker, errBroker := strconv.ParseInt(second, 10, 32)
		switch {
		case item == "*":
			l.all = true
		case errN == nil && errBroker == nil: // larger numbers name no replica
			if l.pairs == nil {
				l.pairs = map[[2]int32]bool{}
			}
			l.pairs[[2]int32{int32(n), int32(broker)}] = true
		}
	}
	return l
}

func (l replicaList) empty() bool { return !l.all && l.pairs == nil }

func (l replicaList) has(n int, broker int32) bool {
	return l.all || l.pairs[[2]int32{int32(n), broker}]
}

// rateOf parses a rate. The controller refuses values that do not parse.
func rateOf(value string) int64 {
	if rate, err := strconv.ParseInt(value, 10, 64); err == nil && rate >= 0 {
		return rate
	}
	return unlimited
}

// followerRate returns the rate of another node as a follower.
func followerRate(im *metadata.Image, node int32) int64 {
	for _, broker := range [...]string{strconv.Itoa(int(node)), ""} {
		if value, ok := im.Config(metadata.ResourceBroker, broker)[config.FollowerThrottledRate]; ok {
			return rateOf(value)
		}
	}
	return asInItsFile
}

// throttlesOf returns the throttles of a topic's partitions, by partition number. Those without any, or that this node does not lead, are missing.
func (s *Set) throttlesOf(im *metadata.Image, t *metadata.Topic) map[int]*throttled {
	leaders, followers := listOf(im, t.Name, config.LeaderThrottledReplicas), listOf(im, t.Name, config.FollowerThrottledReplicas)
	if leaders.empty() && followers.empty() {
		return nil
	}
	self, own := s.o.NodeID, rateOf(s.o.Settings(im, "", config.LeaderThrottledRate))
	all := map[int]*throttled{}
	for n, p := range t.Partitions {
		if p.Leader != self {
			continue
		}
		x := &throttled{leader: unlimited, followers: map[int32]int64{}}
		if leaders.has(n, self) {
			x.leader = own
		}
		for _, id := range p.Replicas {
			if id != self && followers.has(n, id) {
				x.followers[id] = followerRate(im, id)
			}
		}
		if x.leader != unlimited || len(x.followers) > 0 {
			all[n] = x
		}
	}
	return all
}

// throttledSources returns, by node, the leaders from which it has throttled replicas to copy. They share its rate equally.
func throttledSources(im *metadata.Image) map[int32][]int32 {
	sources := map[int32][]int32{}
	for t := range im.Topics() {
		followers := listOf(im, t.Name, config.FollowerThrottledReplicas)
		if followers.empty() {
			continue
		}
		for n, p := range t.Partitions {
			for _, id := range p.Replicas {
				if p.Leader != metadata.NoLeader && !p.InISR(id) && followers.has(n, id) && !slices.Contains(sources[id], p.Leader) {
					sources[id] = append(sources[id], p.Leader)
				}
			}
		}
	}
	return sources
}
