package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// topicCache caches the last topic that a connection looked up by name, because most connections use the same topic repeatedly. Only the
// connection's goroutine uses it.
type topicCache struct {
	at    int64 // the image's offset; a reference to the image would keep it alive on idle connections
	name  string
	topic *metadata.Topic
}

// byName returns the topic with that name in an image, or nil.
func (c *topicCache) byName(im *metadata.Image, name []byte) *metadata.Topic {
	if c.topic != nil && c.at == im.Offset() && c.name == string(name) {
		return c.topic
	}
	if c.name != string(name) {
		c.name = string(name)
	}
	c.at, c.topic = im.Offset(), im.ClientTopic(c.name)
	return c.topic
}

// byNameString is like byName, for a string.
func (c *topicCache) byNameString(im *metadata.Image, name string) *metadata.Topic {
	if c.topic == nil || c.at != im.Offset() || c.name != name {
		c.at, c.name, c.topic = im.Offset(), name, im.ClientTopic(name)
	}
	return c.topic
}

// endpoint is a node's address for clients.
type endpoint struct {
	id   int32
	host string
	port int32
	rack *string
}

// nodeEndpoint returns a live node's address for the clients of a listener.
func (v *clusterView) nodeEndpoint(id int32, listener string) (endpoint, bool) {
	b := v.image().Broker(id)
	if b == nil || b.Fenced {
		return endpoint{}, false
	}
	return v.brokerEndpoint(b, listener)
}

// brokerEndpoint returns a registered broker's address for the clients of a listener. Clients of the admin socket reach only this node.
func (v *clusterView) brokerEndpoint(b *metadata.Broker, listener string) (endpoint, bool) {
	e, ok := b.Endpoint(listener)
	if listener == AdminListener && b.ID == v.nodeID {
		e, ok = metadata.Endpoint{Host: "admin.sock", Port: 9092}, true // clients connect to the socket, whatever the address says
	}
	if !ok {
		return endpoint{}, false
	}
	p := endpoint{id: b.ID, host: e.Host, port: e.Port}
	if b.Rack != "" {
		p.rack = &b.Rack
	}
	return p, true
}
