package kafkaserver

// mergeRepeated merges repeated topics and partitions of the request into one entry each. Of several batches for one partition the last
// one is used, as in Kafka. It must run before any waiter is registered, because it moves the partitions.
func (p *produceCall) mergeRepeated() {
	if !p.repeats() {
		return
	}
	entries := make(map[string]produceTopic, len(p.topics))
	for i := range p.topics {
		entries[p.topics[i].key()] = p.topics[i]
	}
	merged := groupByTopic(p.topics,
		func(t *produceTopic) (string, []producePart) { return t.key(), p.parts[t.from:t.to] },
		func(part *producePart) int32 { return part.index })
	p.topics, p.parts = p.topics[:0], p.parts[:0]
	for i := range merged {
		t := entries[merged[i].name]
		t.from = len(p.parts)
		for k := range merged[i].partitions {
			p.parts = append(p.parts, merged[i].partitions[k].item)
		}
		t.to = len(p.parts)
		p.topics = append(p.topics, t)
	}
}

// key returns a string that identifies the topic within the request.
func (t *produceTopic) key() string {
	if t.label == "" { // an unknown topic ID
		return string(t.id[:])
	}
	return t.label
}

// repeats reports whether the request names a topic or a partition more than once.
func (p *produceCall) repeats() bool {
	if len(p.parts) < 2 {
		return false
	}
	for i := range p.topics {
		if repeatsPartition(p.parts[p.topics[i].from:p.topics[i].to]) {
			return true
		}
	}
	if len(p.topics) <= fewItems {
		for i := range p.topics {
			for k := range i {
				if p.topics[i].label == p.topics[k].label && p.topics[i].id == p.topics[k].id {
					return true
				}
			}
		}
		return false
	}
	seen := make(map[string]struct{}, len(p.topics))
	for i := range p.topics {
		seen[p.topics[i].key()] = struct{}{}
	}
	return len(seen) < len(p.topics)
}

// repeatsPartition reports whether a partition occurs more than once among those of one topic.
func repeatsPartition(parts []producePart) bool {
	ascending := true
	for i := 1; i < len(parts) && ascending; i++ {
		ascending = parts[i-1].index < parts[i].index
	}
	if ascending {
		return false
	}
	if len(parts) <= fewItems {
		for i := range parts {
			for k := range i {
				if parts[i].index == parts[k].index {
					return true
				}
			}
		}
		return false
	}
	seen := make(map[int32]struct{}, len(parts))
	for i := range parts {
		seen[parts[i].index] = struct{}{}
	}
	return len(seen) < len(parts)
}
