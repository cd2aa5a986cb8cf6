package objstore_test

import (
	"context"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// overtaken is a store in which a late request arrives before one call of Replace.
type overtaken struct {
	objstore.Store
	calls int // until then
	late  func()
}

func (s *overtaken) Replace(ctx context.Context, name string, data []byte, old objstore.Version) (objstore.Version, error) {
	if s.calls--; s.calls == -1 {
		s.late()
	}
	return s.Store.Replace(ctx, name, data, old)
}

// A node restarts while a request of its probe hangs in the server, which serves it during the next probe.
func TestProbeDoesNotBlameTheStoreForALateRequest(t *testing.T) {
	ctx := t.Context()
	for _, op := range []objstore.Op{objstore.OpReplace, objstore.OpDelete} {
		for calls := range 4 {
			mem := objstore.NewMem()
			interrupted := objstore.NewFaulty(mem)
			interrupted.Inject(func(o objstore.Op, _ string) objstore.Fault { return objstore.Fault{Late: o == op} })
			if objstore.Probe(ctx, interrupted, "probe") == nil {
				t.Fatalf("a late %s did not interrupt the probe", op)
			}
			if err := objstore.Probe(ctx, &overtaken{mem, calls, func() { interrupted.Deliver(ctx) }}, "probe"); err != nil {
				t.Errorf("late %s after %d writes: %v", op, calls, err)
			}
		}
	}
}
