package steps

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// findLosses records the losses that a listing shows below the stored end: objects that are missing, have another size, or are marked as
// damaged. Damage that only reading shows is found by the filling.
func (l savedLog) findLosses(ctx context.Context, state *metadata.PartitionRestore, gaps bool) error {
	from, end := l.head.LogStart, state.StoredEnd()
	if from >= end {
		return nil
	}
	m, err := l.manifest(ctx)
	if lost, ok := errors.AsType[*lostError](err); ok {
		state.Lose(0, lost.end)
		return nil
	} else if err != nil {
		return err
	}
	sizes, err := l.listChunks(ctx)
	if err != nil {
		return err
	}
	for from < end {
		for e, err := range m.Walk(l.pages(ctx), from) {
			lost, isLost := errors.AsType[*lostError](err)
			if isLost { // a page, which ends this walk
				e.Base, e.End = lost.base, lost.end
			} else if err != nil {
				return err
			}
			if isLost || sizes[e.ID] != e.Size() {
				if m.Compact || !gaps {
					e.Base = 0
				}
				state.Lose(e.Base, e.End)
			}
			if from = e.End; from >= end {
				break
			}
		}
		if from >= m.End {
			break
		}
	}
	return nil
}

// listChunks returns the sizes of the partition's chunks, and -1 for those that are marked as damaged.
func (l savedLog) listChunks(ctx context.Context) (map[object.ID]int64, error) {
	sizes := map[object.ID]int64{}
	for after, more := "", true; more; {
		objects, again, err := l.store.List(ctx, l.folder.String(), after)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			switch _, id, kind, _ := object.ParseName(o.Name); kind {
			case object.KindChunk:
				sizes[id] = o.Size
			case object.KindDamaged: // it sorts after its chunk
				sizes[id] = -1
			}
			after = o.Name
		}
		more = again && len(objects) > 0
	}
	return sizes, nil
}

// foresee returns the cut that the leader will commit, and with losses also the gaps that it will have if it is downloaded. A lostError
// means that the cut cannot be found without SkipMissing.
func (l savedLog) foresee(ctx context.Context, r *metadata.Restore, losses, gaps bool) (metadata.PartitionRestore, error) {
	state := metadata.PartitionRestore{From: l.head}
	if r.UntilMs != 0 {
		at, err := l.findCut(ctx, r.UntilMs)
		if lost, ok := errors.AsType[*lostError](err); ok && r.SkipMissing {
			at = max(lost.base, l.head.LogStart)
			state.Lose(lost.base, lost.end)
		} else if err != nil {
			return state, err
		}
		state.Cut = &at
	}
	if !losses {
		return state, nil
	}
	err := l.findLosses(ctx, &state, gaps)
	return state, err
}
