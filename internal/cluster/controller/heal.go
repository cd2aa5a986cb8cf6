package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controllerloop"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

const (
	// healPlanEvery is the least time between two plans for a heal that has not started.
	healPlanEvery = 10 * time.Second
	// While the delay runs, a plan only tells the operator what to expect. The first one waits until the failover is over.
	healPreviewEvery = time.Minute
	healPreviewAfter = 5 * time.Second
	// healSteady is how long the other nodes must have been in service, unless the delay is shorter.
	healSteady = 10 * time.Minute
)

// Healing decides when the replicas of a dead node are rebuilt (Z7, Z8). It only starts the operation; heal_step.go has its steps.
type Healing struct {
	*proposer
	settings  *settingRules
	logger    *slog.Logger
	readDisks func(ctx context.Context, im *metadata.Image) *disks
	loop      *controllerloop.Loop[*attendance]
}

func newHealing(p *proposer, settings *settingRules, logger *slog.Logger, readDisks func(context.Context, *metadata.Image) *disks) *Healing {
	h := &Healing{proposer: p, settings: settings, logger: logger, readDisks: readDisks}
	h.loop = controllerloop.New(controllerloop.Options[*attendance]{
		Begin: func(context.Context, uint64) *attendance { return &attendance{} },
		Step:  h.step, FirstRetry: stepEvery, LastRetry: healPlanEvery,
	})
	return h
}

// firstHealing turns healing on when the first broker of a new cluster registers. An upgrade never does.
func (sr *settingRules) firstHealing(im *metadata.Image) []metadata.Event {
	if im.BrokerCount() > 0 || im.Cluster().MetadataVersion < metadata.HealingVersion {
		return nil
	}
	v, given := sr.static[config.HealingDelayMs]
	if !given {
		v = config.FirstHealingDelayMs
	}
	return []metadata.Event{&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{config.HealingDelayMs: v}}}
}

// delay returns healing.delay.ms, or a negative time if healing is off.
func (h *Healing) delay(im *metadata.Image) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour // any value is valid, and must not overflow
	if im.Cluster().MetadataVersion < metadata.HealingVersion {
		return -1
	}
	layers := h.settings.layers(im, "")
	layers.Broker, layers.Static = nil, nil // or healing would depend on which node is the controller
	return time.Duration(min(config.BrokerInt(config.HealingDelayMs, layers), longest.Milliseconds())) * time.Millisecond
}

// apply records a change of brokers as it is committed, so that even the shortest return of a node is noticed.
func (h *Healing) apply(im *metadata.Image) {
	if a, err := h.loop.Current(); err == nil {
		a.observe(im, h.now())
		h.loop.Wake()
	}
}

// state returns what the next step of a running heal has to know.
func (h *Healing) state(im *metadata.Image) healState {
	s := healState{off: h.delay(im) < 0}
	if a, err := h.loop.Current(); err == nil {
		s.returned = a.observe(im, h.now()).returned
	}
	return s
}

// Decisions returns the decision for each member that is down and not leaving. There are none unless this node is the controller.
func (h *Healing) Decisions() []chronikapi.Healing {
	a, err := h.loop.Current()
	if err != nil {
		return nil
	}
	im, now := h.log.Image(), h.now()
	seen := a.observe(im, now)
	var all []chronikapi.Healing
	for _, id := range absent(im) {
		v := h.decide(im, seen, id, now)
		if v.State == chronikapi.HealingWaits && seen.plan.State != "" && seen.plan.NodeID == id {
			if v.Skipped = seen.plan.Skipped; seen.plan.Reason != "" {
				v = seen.plan
			}
		}
		all = append(all, v)
	}
	return all
}

// absent returns the members that are down and not leaving.
func absent(im *metadata.Image) (ids []int32) {
	for n := range im.Nodes() {
		if !im.InService(n.ID) && !n.Leaving {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

func prevented(id int32, format string, args ...any) chronikapi.Healing {
	return chronikapi.Healing{NodeID: id, State: chronikapi.HealingPrevented, Reason: fmt.Sprintf(format, args...)}
}

// decide applies the rules that need neither disks nor a plan to a node that is down. A heal is due if it waits for no time.
func (h *Healing) decide(im *metadata.Image, seen roll, id int32, now time.Time) chronikapi.Healing {
	delay, running := h.delay(im), runningHeal(im)
	other, second := otherDown(im, id)
	switch {
	case im.Cluster().MetadataVersion < metadata.HealingVersion:
		return chronikapi.Healing{NodeID: id, State: chronikapi.HealingOff, Reason: "it needs a finalized upgrade: chronikctl cluster upgrade --finalize"}
	case delay < 0:
		return chronikapi.Healing{NodeID: id, State: chronikapi.HealingOff,
			Reason: "it is off; to turn it on: chronikctl config set cluster healing.delay.ms=1800000"}
	case running != nil && running.Node == id:
		return chronikapi.Healing{NodeID: id, State: chronikapi.HealingRuns}
	case !holdsReplicas(im, id):
		return prevented(id, "node %d has no replicas left", id)
	case second:
		return prevented(id, "node %d is down too", other)
	case im.Node(id).Cordoned:
		return prevented(id, "node %d is cordoned; to allow it: chronikctl cluster uncordon %[1]d", id)
	}
	if work := otherWork(im, id); work != "" {
		return prevented(id, "%s", work)
	}
	var wait time.Duration
	for member, p := range seen.nodes {
		need := min(delay, healSteady)
		if member == id {
			need = delay
		}
		wait = max(wait, need-now.Sub(p.since))
	}
	return chronikapi.Healing{NodeID: id, State: chronikapi.HealingWaits, StartsInMs: (wait + time.Millisecond - 1).Milliseconds()}
}

// otherWork names a whole restore, an operation or a reassignment that prevents the heal of a node, or returns "". Whether the operations that
// move replicas wait only for the node shows in their plans; see activeOperation.
func otherWork(im *metadata.Image, id int32) string {
	if im.WholeRestore() != nil {
		return "a backup is being restored"
	}
	for _, o := range im.Operations() {
		if isRunning(o) && (o.Kind == metadata.OperationHeal || o.Kind == metadata.OperationDrain && o.Node != id) {
			return operationRuns(o)
		}
	}
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			if p.Reassigning() && !awaits(im, t, p, id) && !stuckInTrash(im, t, p, p.TargetReplicas()...) {
				return "partitions are being reassigned"
			}
		}
	}
	return ""
}

func operationRuns(o *metadata.Operation) string {
	return fmt.Sprintf("operation %d (%s) is running", o.ID, OperationName(o.Kind, o.Node))
}

// awaits reports whether the reassignment of a partition cannot end while a node is down.
func awaits(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, id int32) bool {
	if !p.HasReplica(id) {
		return false
	}
	if slices.Contains(p.Adding, id) || p.Leader == metadata.NoLeader {
		return true
	}
	_, ends := endOf(im, t.Name, p)
	return !ends && !slices.ContainsFunc(p.Adding, func(added int32) bool { return !p.InISR(added) })
}

// activeOperation returns a running operation that has more to do than to wait for the node that is down, or nil.
func activeOperation(im *metadata.Image, d *disks, id int32) *metadata.Operation {
	s := decideStep(im, d, healState{}, 0)
	for _, o := range im.Operations() {
		goal, moves := goalOf(o.Kind)
		if !isRunning(o) || !moves {
			continue
		}
		refusal := s.blocked[goal]
		switch {
		case s.planned == goal && len(s.moves) > 0,
			o.Kind == metadata.OperationRemoveNode && refusal != nil && !refusal.OnlyAwaits(), // a heal would take the room that it lacks
			o.Kind == metadata.OperationRepair && o.Node != id && rebuildsLive(im, o.Node):
			return o
		}
	}
	return nil
}

// rebuildsLive reports whether a broker in service, or any for -1, is catching up with a leader.
func rebuildsLive(im *metadata.Image, broker int32) bool {
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			copies := func(id int32) bool { return (broker < 0 || id == broker) && !p.InISR(id) && im.InService(id) }
			if p.Leader != metadata.NoLeader && slices.ContainsFunc(p.Replicas, copies) {
				return true
			}
		}
	}
	return false
}

// judgePlan applies the rules that need the disks. It also returns the bytes that a heal would copy.
func judgePlan(im *metadata.Image, d *disks, id int32) (v chronikapi.Healing, bytes int64) {
	if silent, unknown := d.unknown(im); unknown {
		return prevented(id, "node %d has not reported its disk usage", silent), 0
	}
	for n := range im.Nodes() {
		if n.ID != id && d.fit[n.ID]&diskFull != 0 {
			return prevented(id, "the disk of node %d is full", n.ID), 0
		}
	}
	if o := activeOperation(im, d, id); o != nil {
		return prevented(id, "%s", operationRuns(o)), 0
	}
	moves, report := planHeal(im, d, id)
	v = chronikapi.Healing{NodeID: id, State: chronikapi.HealingWaits}
	if len(moves) == 0 {
		v = prevented(id, "none of its replicas can move")
	}
	v.Skipped = skippedText(report.Skipped)
	return v, report.Copy
}

// step starts a heal if one is due. It repeats while a node is down.
func (h *Healing) step(ctx context.Context, a *attendance) (time.Duration, error) {
	im, now := h.log.Image(), h.now()
	seen, down := a.observe(im, now), absent(im)
	if len(down) == 0 && !slices.ContainsFunc(im.Operations(), isRunning) { // cancelling a removal can make a node absent
		return controllerloop.UntilWoken, nil
	}
	if len(down) != 1 {
		return stepEvery, nil
	}
	id := down[0]
	v := h.decide(im, seen, id, now)
	wait, sincePlan := time.Duration(v.StartsInMs)*time.Millisecond, now.Sub(seen.planned)
	previews := wait > healPlanEvery && sincePlan >= healPreviewEvery && now.Sub(seen.nodes[id].since) >= healPreviewAfter
	if v.State != chronikapi.HealingWaits || sincePlan < healPlanEvery || wait > 0 && !previews {
		return stepEvery, nil
	}
	v, bytes := judgePlan(im, h.readDisks(ctx, im), id)
	a.record(v, now)
	if wait > 0 || v.State != chronikapi.HealingWaits {
		return stepEvery, nil
	}
	err := h.start(ctx, im, &metadata.OperationStarted{ID: im.NextOperationID(), Kind: metadata.OperationHeal, Node: id, Author: "controller",
		Reason: fmt.Sprintf("node %d has been down for %s", id, now.Sub(seen.nodes[id].since).Round(time.Second)), PlannedBytes: bytes, TimestampMs: h.nowMs()})
	if err != nil && !errors.Is(err, errPlanOutdated) && !errors.Is(err, metalog.ErrNotController) && ctx.Err() == nil {
		h.logger.Warn("cannot start healing", "node", id, "error", err)
	}
	return stepEvery, err
}

// start commits the start of a heal that was planned on an image, unless its conditions have changed since.
func (h *Healing) start(ctx context.Context, planned *metadata.Image, ev *metadata.OperationStarted) error {
	err := h.propose(ctx, "start healing", func(d *draft) error {
		im := d.image()
		if !slices.Equal(im.Operations(), planned.Operations()) || !sameNodes(im, planned) || !sameBrokers(im, planned) ||
			h.delay(im) != h.delay(planned) || otherWork(im, ev.Node) != "" {
			return errPlanOutdated
		}
		return d.add(ev)
	})
	if err == nil {
		h.logger.Info("operation started", "operation", ev.ID, "kind", ev.Kind, "node", ev.Node, "reason", ev.Reason, "bytes", ev.PlannedBytes)
	}
	return err
}

// sameBrokers reports whether no broker has changed between two images, not even there and back.
func sameBrokers(a, b *metadata.Image) bool {
	return slices.Equal(slices.Collect(a.Brokers()), slices.Collect(b.Brokers()))
}
