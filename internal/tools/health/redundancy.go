package health

import "fmt"

// judgeRedundancy explains which topic settings keep a cluster with all nodes up from tolerating a failure.
func (s *Status) judgeRedundancy(f *Facts) {
	if strict := f.strict(func(string) bool { return true }); len(strict) > 0 {
		names := make([]string, len(strict))
		for i, t := range strict {
			if t.Topic != hiddenName {
				names[i] = fmt.Sprintf("%s (%d of %s)", t.Topic, t.MinISR, Plural(t.Replicas, "replica"))
			}
		}
		s.add(Finding{Code: MinISRNeedsAll, Severity: Healthy, Strict: strict,
			Text: "min.insync.replicas needs all replicas, so acks=all is refused while one is away: " + some(names)})
	}
	if single := f.single(); len(single) > 0 {
		s.add(Finding{Code: SingleReplica, Severity: Healthy,
			Text: Plural(len(single), "topic") + " with partitions of 1 replica, which are offline while its node is away: " + some(single)})
	}
}

// strict returns the matching topics with replicated partitions for which acks=all requires every replica.
func (f *Facts) strict(match func(topic string) bool) (topics []StrictTopic) {
	last := ""
	for i := range f.Partitions {
		p := &f.Partitions[i]
		n, known := f.MinISR[p.Topic]
		replicas := len(p.Replicas) - len(p.Adding)
		if known && replicas > 1 && n >= replicas && p.Topic != last && match(p.Topic) {
			topics, last = append(topics, StrictTopic{p.topicName(), n, replicas}), p.Topic
		}
	}
	return topics
}

// single returns the topics with a partition of one replica in a cluster of several nodes.
func (f *Facts) single() (topics []string) {
	last := ""
	for i := range f.Partitions {
		if p := &f.Partitions[i]; len(p.Replicas) == 1 && len(f.Nodes) > 1 && p.Topic != last {
			topics, last = append(topics, p.topicName()), p.Topic
		}
	}
	return topics
}
