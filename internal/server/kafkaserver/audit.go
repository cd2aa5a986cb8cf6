package kafkaserver

import (
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

const (
	auditEvery = time.Hour // how often the same denial is logged
	auditBound = 10_000    // how many denials are remembered
)

// audit logs the operations that would be denied if ACLs were enforced. Each client, operation and resource is logged once per hour.
type audit struct {
	mu   sync.Mutex // guards the rest
	seen map[denial]int64
}

func (a *audit) add(x *access, d *denial) {
	now := x.guard.now.Load()
	a.mu.Lock()
	last, known := a.seen[*d]
	if known && now-last < int64(auditEvery) {
		a.mu.Unlock()
		return
	}
	if a.seen == nil || len(a.seen) >= auditBound {
		a.seen = map[denial]int64{}
	}
	a.seen[*d] = now
	a.mu.Unlock()
	x.guard.log.Warn("access would be denied", "principal", printable(d.principal), "peer", x.client.Host, "api", chronikapi.Name(x.key), "operation", string(d.op),
		"resource", string(d.resource), "name", printable(d.name))
}
