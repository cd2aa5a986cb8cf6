package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	maxConsumers = 2000
	// groupRetry is the pause before a request to a coordinator is repeated, as retry.backoff.ms of Kafka's clients.
	groupRetry = 100 * time.Millisecond
	// joinTimeout is the least time that a group gets to become ready before a load. A new cluster must create its internal topics first.
	joinTimeout = time.Minute
)

// Group is what the members of a group have done in the modes consume and queue.
type Group struct {
	Name   string  `json:"name"`
	JoinMs float64 `json:"joinMs"` // until the group was stable; not part of the measured time
	Idle   int     `json:"idle"`   // members that received nothing
	// Redelivered records arrived again after an acknowledgement had failed or a partition had moved, which is allowed. Other repeated
	// records count as Integrity.Duplicated.
	Redelivered int64 `json:"redelivered"`
}

func (g *Group) writeText(b *strings.Builder, st cli.Style) {
	fmt.Fprintf(b, "%-12s %s redelivered, %s without records   %s\n", "group", cli.Count(g.Redelivered), cli.Plural(g.Idle, "member"),
		st.Dim("(stable after "+msText(g.JoinMs)+", which is not measured)"))
}

// completeGroup sets the defaults of the modes with a group, and checks their flags.
func (o *Options) completeGroup() error {
	switch {
	case o.given["group-protocol"]:
		if !slices.Contains([]string{modeConsume, modeQueue, modeRebalance}, o.Mode) {
			return cli.Usagef("--group-protocol needs --mode consume, queue or rebalance")
		}
	case o.Mode == modeQueue:
		o.Protocol = metaclient.ShareGroup
	case o.Mode == modeRebalance:
		o.Protocol = metaclient.ConsumerGroup
	case o.given["consumers"]:
		return cli.Usagef("--consumers needs a group").WithNext("--mode queue, --mode rebalance, or --mode consume --group-protocol consumer")
	default:
		return nil
	}
	var err error
	if o.Protocol, err = metaclient.ParseGroupType("--group-protocol", string(o.Protocol)); err != nil {
		return err
	}
	if o.Consumers < 1 || o.Consumers > maxConsumers {
		return cli.Usagef("--consumers %d: must be from 1 to %d", o.Consumers, maxConsumers)
	}
	if o.Mode == modeQueue {
		if o.Async {
			return cli.Usagef("--mode queue measures latency; it cannot be combined with --async").WithNext("--mode consume --group-protocol %s", o.Protocol)
		}
		if !o.given["rate"] && !o.given["concurrency"] {
			o.Rate = 5000
		}
		return nil
	}
	unused := []string{"clients", "concurrency", "fan-out", "warmup"}
	if o.Mode == modeRebalance {
		unused = append(unused, "rate", "async", "messages", "verify")
	}
	for _, flag := range unused {
		if o.given[flag] {
			return cli.Usagef("--%s has no effect on a group in --mode %s", flag, o.Mode)
		}
	}
	o.Warmup = 0
	return nil
}

// groupName returns the name of the run's group. It is always new, so that no group of the user is changed.
func (r *run) groupName() string { return fmt.Sprintf("chronik-bench-%08x", uint32(r.id)) }

// openGroup prepares the members of the run's group, before the measured time. The returned function makes them leave and deletes the group.
func (r *run) openGroup(ctx context.Context) (closeGroup func(), err error) {
	var leave func()
	if r.o.Mode == modeRebalance {
		r.rebalance = newRebalance(r)
		leave, err = r.rebalance.close, r.rebalance.connect(ctx)
	} else {
		r.readers = &groupReaders{run: r}
		leave, err = r.readers.close, r.readers.join(ctx)
	}
	return func() { leave(); r.removeGroup() }, err
}

// requireGroup returns an error if the cluster does not run the type of the run's group.
func (r *run) requireGroup(ctx context.Context) error {
	if r.o.Protocol == "" {
		return nil
	}
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	return r.meta.RequireGroupType(ctx, r.o.Protocol)
}

// removeGroup deletes the run's group, even after Ctrl-C.
func (r *run) removeGroup() {
	bound := r.app.Timeout
	if r.gaveUp.Load() || r.ended() != nil {
		bound = min(bound, giveUp)
	}
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	err := retryWhile(ctx, func(err error) bool { return unreachable(err) || errors.Is(err, kerr.NonEmptyGroup) }, func() error {
		deleted, err := r.meta.Admin().DeleteGroups(ctx, r.groupName())
		return errors.Join(err, deleted[r.groupName()].Err)
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		r.app.Hintf("could not remove group %s: %s\nnext: %s", r.groupName(), metaclient.Cause(err), cli.Ctl("group delete", r.groupName()))
	}
}

// unreachable reports whether a request may succeed if it is repeated.
func unreachable(err error) bool { return metaclient.Code(err) == cli.ExitUnreachable }

// retryWhile calls try until it succeeds, its error is not one to retry, or the context ends. It returns the last error.
func retryWhile(ctx context.Context, retry func(error) bool, try func() error) error {
	for {
		if err := try(); err == nil || !retry(err) || pause.For(ctx, groupRetry) != nil {
			return err
		}
	}
}
