package metaclient

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// hedgeAfter is the time without a response after which the next broker is asked, too.
const hedgeAfter = 300 * time.Millisecond

// nodeClients contains connections to the nodes at their registered addresses, opened when first needed. The client library would first ask
// any broker for the address of a node, and wait if that one does not respond.
type nodeClients struct {
	mu      sync.Mutex // guards the fields below
	closed  bool
	address map[int32]string
	clients map[string]*kgo.Client // by address
}

// learn sets the address of a node.
func (n *nodeClients) learn(id int32, address string) {
	n.mu.Lock()
	if n.address == nil {
		n.address, n.clients = map[int32]string{}, map[string]*kgo.Client{}
	}
	var gone *kgo.Client
	if old := n.address[id]; old != address && n.clients[old] != nil {
		gone = n.clients[old]
		delete(n.clients, old)
	}
	n.address[id] = address
	n.mu.Unlock()
	if gone != nil {
		gone.Close() // may wait for a node that does not respond
	}
}

// node returns the broker with an ID, or nil if its address is unknown.
func (n *nodeClients) node(c *Client, id int32) *kgo.Broker {
	n.mu.Lock()
	defer n.mu.Unlock()
	address := n.address[id]
	if address == "" || n.closed {
		return nil
	}
	if n.clients[address] == nil {
		kc, err := kgo.NewClient(append(slices.Clone(c.base), kgo.SeedBrokers(address))...)
		if err != nil {
			return nil
		}
		n.clients[address] = kc
	}
	return n.clients[address].SeedBrokers()[0]
}

// all returns all nodes with a known address.
func (n *nodeClients) all(c *Client) []*kgo.Broker {
	n.mu.Lock()
	ids := slices.Collect(maps.Keys(n.address))
	n.mu.Unlock()
	var brokers []*kgo.Broker
	for _, id := range ids {
		if b := n.node(c, id); b != nil {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

func (n *nodeClients) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	for _, kc := range n.clients {
		kc.Close()
	}
	clear(n.clients)
}

// broker returns the node with an ID, for a request that only this node can answer.
func (c *Client) broker(id int32) *kgo.Broker {
	if b := c.nodes.node(c, id); b != nil {
		return b
	}
	return c.kafka.Broker(int(id))
}

// dropSilentSeeds stops using bootstrap addresses that fail, or have not responded hedgeAfter later than
// the first one. The client library picks one at random. It would wait for a frozen node until the
// timeout, and does not repeat every request that a stopped node refuses. Call it before the client is used.
func (c *Client) dropSilentSeeds(ctx context.Context) error {
	seeds := c.kafka.SeedBrokers()
	if len(seeds) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	type outcome struct {
		address string
		err     error
	}
	outcomes := make(chan outcome, len(seeds))
	for i, seed := range seeds {
		go func() {
			_, err := seed.Request(ctx, VersionsRequest())
			if err == nil {
				time.AfterFunc(hedgeAfter, cancel)
			}
			if ctx.Err() == nil {
				outcomes <- outcome{c.Target.Bootstrap[i], err}
			}
		}()
	}
	var working, prompt []string // prompt also has those that failed quickly
	for len(prompt) < len(seeds) && ctx.Err() == nil {
		select {
		case o := <-outcomes:
			if prompt = append(prompt, o.address); o.err == nil {
				working = append(working, o.address)
			}
		case <-ctx.Done():
		}
	}
	if len(working) == 0 || len(working) == len(seeds) {
		return nil
	}
	c.base = append(c.base, kgo.SeedBrokers(prompt...)) // clients that are opened later may find a stopped node running again
	return c.kafka.UpdateSeedBrokers(working...)
}

var errNoBroker = errors.New("no broker is known")

// askAny sends a request that every broker can answer, and returns the first response. If a broker does not respond within hedgeAfter or
// fails, the request is sent to the next one, too. request must return a new request for each call. If all brokers fail, the error is the
// first one.
func (c *Client) askAny(ctx context.Context, request func() kmsg.Request) (kmsg.Response, error) {
	brokers := c.relays.all(c)
	rand.Shuffle(len(brokers), func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
	brokers = append(brokers, c.kafka.SeedBrokers()...)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // cancels the remaining requests
	type result struct {
		resp kmsg.Response
		err  error
	}
	results := make(chan result, len(brokers))
	first := errNoBroker
	for asked, done := 0, 0; done < len(brokers); {
		var next <-chan time.Time
		if asked < len(brokers) {
			b := brokers[asked]
			asked++
			go func() {
				resp, err := b.Request(ctx, request())
				results <- result{resp, err}
			}()
			timer := time.NewTimer(hedgeAfter)
			defer timer.Stop()
			next = timer.C
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.resp, nil
			}
			if done++; first == errNoBroker {
				first = r.err
			}
		case <-next:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, first
}
