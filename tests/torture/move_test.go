package torture

import (
	"context"
	"errors"
	"slices"
	"time"
)

// move restarts nodes at other addresses, with their disks (H2). The nodes that stay are restarted first, to read the new [[peers]].
func (r *run) move(ctx context.Context, out *Outcome) error {
	m, from := r.tormentor, map[int]string{}
	for _, v := range out.Victims {
		from[v] = r.cluster.Move(v)
	}
	s, err := r.awaitWhole(ctx)
	if err != nil {
		return err
	}
	for _, n := range s.Nodes {
		if slices.Contains(out.Victims, int(n.ID)-1) {
			continue
		}
		if err := r.restart(int(n.ID) - 1); err != nil {
			return err
		}
		if _, err := r.awaitWhole(ctx); err != nil {
			return err
		}
	}
	out.Began = time.Now()
	err = m.each(out, func(v int) error { return m.hit(out.Fault.Damage, m.node(v)) })
	if err := errors.Join(err, out.held()); err != nil {
		return err
	}
	return m.each(out, func(v int) error {
		if !m.node(v).StoppedCleanly() {
			return m.node(v).TryRestartWith("--moved-from", from[v])
		}
		return m.node(v).TryRestart()
	})
}
