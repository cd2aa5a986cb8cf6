package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// authorize refuses the topics that the client may not write to. The result does not reveal whether they exist.
func (p *produceCall) authorize(x *access) {
	for i := range p.topics {
		t := &p.topics[i]
		name := x.topicName(t.label, t.id)
		if name == "" {
			continue
		}
		if err := x.refuse(metadata.OpWrite, metadata.ACLTopic, name); err != nil {
			for k := t.from; k < t.to; k++ {
				p.parts[k].fail(err, -1)
			}
		}
	}
}
