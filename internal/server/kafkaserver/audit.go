package kafkaserver

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	auditEvery = time.Hour // how often the same denial or regular change is logged
	auditBound = 10_000    // how many of each are remembered
	auditItems = 32        // how many partitions a line lists
)

var auditSeed = maphash.MakeSeed()

// recent remembers when lines were logged. It keeps hashes, because clients choose the length of names.
type recent[K comparable] struct {
	mu   sync.Mutex // guards the rest
	seen map[uint64]int64
}

// due reports whether a line must be logged now.
func (r *recent[K]) due(line K, now int64) bool {
	key := maphash.Comparable(auditSeed, line)
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, known := r.seen[key]; known && now-last < int64(auditEvery) {
		return false
	}
	if r.seen == nil || len(r.seen) >= auditBound {
		r.seen = map[uint64]int64{}
	}
	r.seen[key] = now
	return true
}

// audit limits the lines about operations that would be denied if ACLs were enforced, and about regular changes.
type audit struct {
	denials recent[denial]
	changes recent[repeatedChange]
}

type repeatedChange struct {
	connection   uint64
	action, name string
	code         int16
}

// add logs each client, operation and resource once per hour.
func (a *audit) add(x *access, d *denial) {
	if !a.denials.due(*d, x.guard.now.Load()) {
		return
	}
	x.guard.log.Warn("access would be denied", "principal", printable(d.principal), "peer", x.client.Host, "api", chronikapi.Name(x.key), "operation", string(d.op),
		"resource", string(d.resource), "name", printable(d.name))
}

// auditedChange is a change of records or offsets, which the metadata log does not show.
type auditedChange struct {
	itemsKey   string // of the items in the log; "offsets" if it is empty
	action     string
	kind, name string // of the resource
	regular    bool   // applications make it all the time, so a connection's change is logged once per hour

	items []auditedItem // the first of count
	count int
	code  int16 // the first error
}

// auditedItem is printed as topic-partition:offset, without the parts that are empty or negative.
type auditedItem struct {
	topic     string
	partition int32
	offset    int64
}

// uncertainCodes are the errors after which a change may have taken effect.
var uncertainCodes = []int16{kerr.RequestTimedOut.Code, kerr.NotLeaderForPartition.Code, kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code,
	kerr.KafkaStorageError.Code, kerr.UnknownServerError.Code}

// add includes an item with its result, unless it was refused.
func (c *auditedChange) add(code int16, topic string, partition int32, offset int64) {
	if code != 0 && !slices.Contains(uncertainCodes, code) {
		return
	}
	if c.count, c.code = c.count+1, cmp.Or(c.code, code); c.count <= auditItems {
		c.items = append(c.items, auditedItem{topic, partition, offset})
	}
}

// logChange logs who has made a change, unless all of it was refused.
func (g *guard) logChange(r *request, c *auditedChange) {
	if c.count == 0 || c.regular && !g.audit.changes.due(repeatedChange{r.connection(), c.action, c.name, c.code}, g.now.Load()) {
		return
	}
	var items []string
	for _, i := range c.items {
		text := i.topic
		if i.partition >= 0 && text != "" {
			text += "-"
		}
		if i.partition >= 0 {
			text += fmt.Sprint(i.partition)
		}
		if i.offset >= 0 {
			text += fmt.Sprint(":", i.offset)
		}
		items = append(items, text)
	}
	if c.count > len(items) {
		items = append(items, fmt.Sprintf("+%d", c.count-len(items)))
	}
	attrs, result := append(auditedClient(r, c.action), c.kind, auditedName(c.name)), "ok"
	if list := strings.Join(items, ","); list != "" {
		attrs = append(attrs, cmp.Or(c.itemsKey, "offsets"), list)
	}
	if c.code != 0 {
		result = kerr.TypedErrorForCode(c.code).Message
	}
	g.log.Warn("audit", append(attrs, "result", result)...)
}

func auditedClient(r *request, action string) []any {
	return []any{"action", action, "principal", printable(r.principal()), "peer", r.host, "client", auditedName(r.clientName())}
}

func auditedName(s string) string { return printable(fmt.Sprintf("%.512s", s)) }
