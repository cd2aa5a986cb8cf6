package sweep

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// tally counts deleted objects.
type tally struct{ objects, bytes int64 }

// deleteIn deletes the garbage in a folder, one page of the listing at a time.
func (r *run) deleteIn(ctx context.Context, folder string, garbage func(name string) bool, t *tally) error {
	return r.deleteListed(ctx, folder, func(o objstore.Object) bool { return garbage(o.Name) }, t)
}

// deleteListed is deleteIn for a test that sees each object once, with its size.
func (r *run) deleteListed(ctx context.Context, folder string, garbage func(objstore.Object) bool, t *tally) error {
	for after := ""; ; {
		objects, more, err := r.Store.List(ctx, folder, after)
		if err != nil {
			return fmt.Errorf("list %s: %w", folder, err)
		}
		if len(objects) == 0 {
			return nil
		}
		after = objects[len(objects)-1].Name
		objects = slices.DeleteFunc(objects, func(o objstore.Object) bool { return !garbage(o) })
		for len(objects) > 0 {
			if objects, err = r.deleteSome(ctx, objects, t); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

// deleteSome deletes as many objects as it can within one lease, and returns the others.
func (r *run) deleteSome(ctx context.Context, objects []objstore.Object, t *tally) (rest []objstore.Object, err error) {
	leased, cancel := r.Lease(ctx)
	defer cancel()
	if err := r.owns(leased); err != nil {
		return nil, err
	}
	gone := make([]bool, len(objects))
	err = r.Parallel(len(objects), func(i int) error {
		err := leased.Err()
		if err == nil {
			err = r.Store.Delete(leased, objects[i].Name)
		}
		if gone[i] = err == nil; err != nil {
			return fmt.Errorf("delete %s: %w", objects[i].Name, err)
		}
		return nil
	})
	for i, o := range objects {
		if gone[i] {
			t.objects, t.bytes = t.objects+1, t.bytes+o.Size
		} else {
			rest = append(rest, o)
		}
	}
	if len(rest) < len(objects) && leased.Err() != nil && ctx.Err() == nil { // the store is merely slow
		return rest, nil
	}
	return rest, err
}

// owns returns nil if the image still decides what is garbage. A claim may have adopted objects that it does not refer to.
func (r *run) owns(ctx context.Context) error {
	if _, err := r.Owner.Check(ctx); err != nil {
		return err
	}
	if s := r.Cluster.Image().Store(); s == nil || s.ClaimedOffset != r.im.Store().ClaimedOffset {
		return ErrNotNow
	}
	return nil
}
