package health

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// hiddenName stands in lists of names for a topic or partition that the user may not describe.
const hiddenName = ""

// Gap is the reason why facts may lack topics.
type Gap struct {
	Text string
	// Denied is set if the user lacks a permission, so that asking again does not help.
	Denied bool
}

// AddOutlines completes the facts with the outlines in Node.Info. It reports whether there is one.
func (f *Facts) AddOutlines() bool {
	type replica struct {
		topic     int64
		partition int
	}
	var newest *chronikapi.NodeInfoResponse
	damaged := map[replica][]int32{}
	for _, id := range f.ids() {
		info := f.Nodes[id].Info
		if info == nil || !info.Outline.Present {
			continue
		}
		if newest == nil || info.ImageOffset > newest.ImageOffset {
			newest = info
		}
		for _, t := range info.Outline.Topics {
			for n, p := range t.Partitions {
				if p.Damaged {
					damaged[replica{t.Key, n}] = append(damaged[replica{t.Key, n}], id)
				}
			}
		}
	}
	if newest == nil {
		return false
	}
	f.addUnlisted(newest.Outline.Brokers)
	if f.MinISR == nil {
		f.MinISR = map[string]int{}
	}
	first := map[string]int{} // the index of each topic's first partition
	for i, p := range slices.Backward(f.Partitions) {
		first[p.Topic] = i
	}
	for _, t := range newest.Outline.Topics {
		if i, listed := first[t.Name]; listed {
			f.MinISR[t.Name] = int(t.MinISR)
			f.addUnlistedLeaders(f.Partitions[i:], &t)
			continue
		}
		if !t.Hidden {
			continue // it was created after the list of topics was read
		}
		name := t.Name
		if name == "" {
			name = fmt.Sprintf("?%d", t.Key) // no topic can have it
		}
		f.Topics++
		f.MinISR[name] = int(t.MinISR)
		for n, p := range t.Partitions {
			f.Partitions = append(f.Partitions, Partition{Topic: name, Partition: int32(n), Internal: t.Internal, Hidden: true, Leader: p.Leader, LeaderEpoch: -1,
				Replicas: p.Replicas, ISR: p.ISR, Adding: p.Adding, Damaged: damaged[replica{t.Key, n}]})
		}
	}
	return true
}

// addUnlisted adds the brokers without an address. consultWitnesses decides whether those that are not fenced run.
func (f *Facts) addUnlisted(brokers []chronikapi.OutlineBroker) {
	for _, b := range brokers {
		if n := f.Node(b.NodeID); n.State == Missing {
			n.Unlisted, n.State, n.Rack, n.RackKnown = true, Unreachable, b.Rack, b.RackKnown
			if b.Fenced {
				n.State = Fenced
			}
		}
	}
}

// addUnlistedLeaders sets the leaders that Metadata omits because they have no address. partitions begin with those of the topic.
func (f *Facts) addUnlistedLeaders(partitions []Partition, t *chronikapi.OutlineTopic) {
	for n, p := range t.Partitions {
		if leader := f.Nodes[p.Leader]; leader != nil && leader.Unlisted && n < len(partitions) && partitions[n].Topic == t.Name && partitions[n].Leader < 0 {
			partitions[n].Leader = p.Leader
		}
	}
}

// topicName returns the name of a partition's topic in findings.
func (p *Partition) topicName() string {
	if p.Hidden && !p.Internal {
		return hiddenName
	}
	return p.Topic
}

// name returns the name of a partition in findings.
func (p *Partition) name() string {
	if p.topicName() == hiddenName {
		return hiddenName
	}
	return fmt.Sprintf("%s-%d", p.Topic, p.Partition)
}

// AllPartitions returns the partitions that the user may describe, and then the others.
func (s *Status) AllPartitions() []Partition {
	if len(s.Hidden) == 0 {
		return s.Partitions
	}
	return slices.Concat(s.Partitions, s.Hidden)
}

// judgeView reports what the verdict includes although the user cannot list it, and what it may lack.
func (s *Status) judgeView(f *Facts) {
	unknown := slices.ContainsFunc(s.AllPartitions(), func(p Partition) bool { return p.MinISR < 0 })
	if s.Gap = f.Gap; s.Gap != nil {
		s.add(Finding{Code: ViewPartial, Severity: Unknown, Text: s.Gap.Text})
	}
	if (unknown || s.Gap != nil) && s.Tolerates > 0 {
		s.Tolerates = -1
	}
	if n := s.Counts.HiddenTopics; n > 0 {
		s.add(Finding{Code: TopicsHidden, Severity: Healthy,
			Text: fmt.Sprintf("this user may not describe %d of %s: verdict and counts include them, lists do not", n, Plural(s.Counts.Topics, "topic"))})
	}
}
