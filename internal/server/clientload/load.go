package clientload

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// MaxName is the number of bytes that are kept of a user, a client ID and the name of software.
const MaxName = 256

const maxTopics = 32

// Unknown is the user of connections that have ended without a login or without a request.
const Unknown = "(unknown)"

// When clients are ranked, a request and a new connection count as much as this many bytes of records.
const (
	RequestBytes    = 1 << 10
	ConnectionBytes = 8 << 10
)

// Weight is the measure by which a client is busier than another. For one topic, only its bytes count.
func Weight(c *chronikapi.ClientLoad, ofTopic bool) int64 {
	if ofTopic {
		return c.BytesIn + c.BytesOut
	}
	return c.BytesIn + c.BytesOut + c.Requests*RequestBytes + c.Connections*ConnectionBytes
}

// key identifies a client, or with others the sum of several.
type key struct {
	user, id, address string
	others, cut       bool
}

// sender returns the key of the sum to which a client without an entry is added.
func (k key) sender() key {
	return key{user: k.user, address: k.address, others: true, cut: k.cut && len(k.user) == MaxName}
}

// short returns at most MaxName bytes of a name, which do not keep the rest in memory.
func short(name string) string {
	if len(name) > MaxName {
		return strings.Clone(name[:MaxName])
	}
	return name
}

// load is what a client has done.
type load struct {
	software                               string
	connections, requests, in, out, errors int64
	throttled, waited                      time.Duration
	lastError                              int16
	moreTopics                             bool
	topics                                 []topicLoad
}

type topicLoad struct {
	name          string
	in, out, rank int64
}

func (l *load) weight(ofTopic bool) int64 {
	return Weight(&chronikapi.ClientLoad{BytesIn: l.in, BytesOut: l.out, Requests: l.requests, Connections: l.connections}, ofTopic)
}

func (l *load) add(o *load) {
	l.software, l.lastError = cmp.Or(o.software, l.software), cmp.Or(o.lastError, l.lastError)
	l.connections, l.requests, l.in, l.out = l.connections+o.connections, l.requests+o.requests, l.in+o.in, l.out+o.out
	l.errors, l.throttled, l.moreTopics = l.errors+o.errors, l.throttled+o.throttled, l.moreTopics || o.moreTopics
	l.waited += o.waited
	for _, t := range o.topics {
		l.addTopic(t.name, t.in, t.out)
	}
}

func (l *load) addTopic(name string, in, out int64) {
	lowest := 0
	for i := range l.topics {
		if t := &l.topics[i]; t.name == name {
			t.in, t.out, t.rank = t.in+in, t.out+out, t.rank+in+out
			return
		} else if t.rank < l.topics[lowest].rank {
			lowest = i
		}
	}
	if len(l.topics) < maxTopics {
		l.topics = append(l.topics, topicLoad{name, in, out, in + out})
		return
	}
	l.topics[lowest], l.moreTopics = topicLoad{name, in, out, l.topics[lowest].rank + in + out}, true
}

// narrow keeps only the bytes of one topic. It reports whether the client has used it.
func (l *load) narrow(topic string) bool {
	l.topics = slices.DeleteFunc(l.topics, func(t topicLoad) bool { return t.name != topic })
	if len(l.topics) == 0 {
		return false
	}
	l.in, l.out = l.topics[0].in, l.topics[0].out
	return true
}

func (l *load) export(k key) chronikapi.ClientLoad {
	c := chronikapi.ClientLoad{User: k.user, ClientID: k.id, Address: k.address, Software: l.software, Others: k.others, Cut: k.cut,
		Connections: l.connections, Requests: l.requests, BytesIn: l.in, BytesOut: l.out, Errors: l.errors, ThrottledMs: l.throttled.Milliseconds(),
		WaitedMs: l.waited.Milliseconds(), LastError: l.lastError, MoreTopics: l.moreTopics}
	for _, t := range l.topics {
		c.Topics = append(c.Topics, chronikapi.TopicLoad{Name: t.name, BytesIn: t.in, BytesOut: t.out})
	}
	return c
}
