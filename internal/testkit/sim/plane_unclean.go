package sim

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file contains unclean elections (R9): by Kafka's request, by a plan that an operator confirms later, and by the topic's setting.

// uncleanAfterMs is how long the controller waits for an in-sync replica.
const uncleanAfterMs = 300

// uncleanState is the state of the operator and of the controller's checks, and what they are checked against.
type uncleanState struct {
	shown   *controller.UncleanPlan // not confirmed yet
	outages controller.Outages
	// offlineMs is when each partition lost its leader, and registeredMs when each broker last registered.
	offlineMs, registeredMs map[int32]int64
}

// usage is a broker's answer to a controller. It is called concurrently, and changes nothing.
func (w *plane) usage(_ context.Context, broker int32) (controller.Usage, error) {
	m := w.machines[broker]
	if !m.up || !m.registered || m.away {
		return controller.Usage{}, errors.New("no answer")
	}
	var u controller.Usage
	for p, r := range m.replicas {
		if t, _ := w.history.partition(m.view, p); r != nil && t != nil {
			u.Replicas = append(u.Replicas, controller.ReplicaUsage{TopicID: t.ID, Partition: int32(p), Start: r.log.start, End: r.log.End(), LastEpoch: w.lastEpoch(broker, p)})
		}
	}
	return u, nil
}

// lastEpoch returns the epoch of the last record of a replica, or -1.
func (w *plane) lastEpoch(broker int32, n int) int32 {
	if r := w.machines[broker].replicas[n]; r != nil {
		if last, ok := r.log.EpochAt(r.log.End() - 1); ok {
			return last
		}
	}
	return -1
}

// noteOutages records what a new version of the metadata changes.
func (w *plane) noteOutages(before, after *metadata.Image) {
	for b := range after.Brokers() {
		if old := before.Broker(b.ID); old == nil || old.Epoch != b.Epoch {
			w.unclean.registeredMs[b.ID] = w.now
		}
	}
	if t := before.Topic(planeTopic); t != nil {
		for n, p := range t.Partitions {
			if p.Leader != noLeader {
				w.unclean.offlineMs[int32(n)] = w.now // it has no leader from now on at the earliest
			}
		}
	}
}

// commandUnclean is an operator's next step: Kafka's request, asking for a plan, or confirming it.
func (w *plane) commandUnclean(c *controller.Controller) func() {
	before, shown := c.Image(), w.unclean.shown
	w.unclean.shown = nil
	switch {
	case shown != nil:
		_, err := c.ElectAsPlanned(background, []controller.PlannedElection{{TopicPartition: shown.TopicPartition, Digest: shown.Digest}}, false)
		w.trace("the operator confirms node %d for partition %d: %v", shown.Leader, shown.Partition, err)
		w.eachUnclean(before, c.Image(), func(n int, _ *metadata.Partition, leader int32) { w.checkShown(shown, n, leader) })
	case w.step%2 == 0:
		w.electUnclean(c)
		w.eachUnclean(before, c.Image(), w.checkNotEmpty)
	default:
		tp := controller.TopicPartition{Topic: planeTopic, Partition: int32(w.step / 2 % w.parts)}
		if plans, err := c.ElectAsPlanned(background, []controller.PlannedElection{{TopicPartition: tp}}, true); err == nil && plans[0].Err == nil {
			w.unclean.shown = &plans[0]
		}
	}
	return nil
}

// outageEvent is the controller's periodic check or, rarely, a change of the setting or of the metadata.version.
func (w *plane) outageEvent() {
	im, c := w.working(0), w.controllers[0]
	enabled := im.Config(metadata.ResourceTopic, planeTopic)[config.UncleanLeaderElection] == "true"
	effective := im.Cluster().MetadataVersion >= metadata.EffectiveSettingsVersion
	switch x := w.rng.IntN(200); {
	case x < 2 && !effective:
		w.propose(0, &metadata.VersionFinalized{MetadataVersion: metadata.EffectiveSettingsVersion})
	case x == 2 || x < 8 && !enabled:
		w.propose(0, &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: planeTopic, Set: map[string]string{config.UncleanLeaderElection: strconv.FormatBool(!enabled)}})
	default:
		w.unclean.outages.After = uncleanAfterMs * time.Millisecond
		if err := c.EndOutages(background, &w.unclean.outages); err != nil {
			w.fail("end outages: %v", err)
		}
		w.eachUnclean(im, c.Image(), func(n int, old *metadata.Partition, leader int32) {
			w.Some.ElectedBySetting++
			if !enabled || !effective {
				w.fail("R9: partition %d gets an unclean leader with the setting %v at metadata.version %d", n, enabled, im.Cluster().MetadataVersion)
			}
			w.checkWaited(n, old, leader)
			w.checkNotEmpty(n, old, leader)
		})
	}
}

// eachUnclean checks the unclean elections between two images, and calls check with each partition as it was before.
func (w *plane) eachUnclean(before, after *metadata.Image, check func(n int, old *metadata.Partition, leader int32)) {
	if after == nil || before.Topic(planeTopic) == nil {
		return
	}
	for n, old := range before.Topic(planeTopic).Partitions {
		if p := after.Topic(planeTopic).Partitions[n]; p.UncleanEpoch > old.UncleanEpoch {
			w.trace("unclean election of node %d for partition %d", p.Leader, n)
			w.checkLeastLoss(before, n, old, p.Leader)
			check(n, old, p.Leader)
		}
	}
}

// checkLeastLoss verifies that no live replica has more of the acknowledged records than the elected one. After an earlier election or a
// loss, replicas disagree about which those are.
func (w *plane) checkLeastLoss(im *metadata.Image, n int, old *metadata.Partition, leader int32) {
	if old.UncleanEpoch > 0 || w.Some.Losses > 0 {
		return
	}
	c := w.checks[n]
	reach := func(id int32) int64 {
		end := c.deleted
		for r := w.machines[id].replicas[n]; r != nil && end < int64(len(c.committed)) && r.log.has(end, c.committed[end].rec); {
			end++
		}
		return end
	}
	// A log may end with the records of a leader that no successor has followed. Nothing tells them from acknowledged ones of that epoch.
	abandoned := w.machines[leader].replicas[n] != nil && w.machines[leader].replicas[n].log.End() > reach(leader)
	for _, id := range old.Replicas {
		outdates := abandoned && w.lastEpoch(leader, n) > w.lastEpoch(id, n)
		if im.InService(id) && (!w.machines[id].up || reach(id) > reach(leader) && !outdates) {
			w.fail("R9: node %d is elected for partition %d with the acked records up to %d; node %d has them up to %d, or cannot have answered",
				leader, n, reach(leader), id, reach(id))
		}
	}
}

// checkNotEmpty verifies that an election that nobody has confirmed does not erase records for an empty replica.
func (w *plane) checkNotEmpty(n int, old *metadata.Partition, leader int32) {
	if r := w.machines[leader].replicas[n]; r != nil && r.log.End() > 0 || old.InELR(leader) {
		return
	}
	for _, m := range w.machines {
		if m.id != leader && m.wal.disk[n].End() > 0 && m.replicas[n] == nil {
			w.fail("R9: node %d is elected for partition %d with an empty log, and node %d has records", leader, n, m.id)
		}
	}
}

// checkShown verifies that an election does what its plan has shown.
func (w *plane) checkShown(plan *controller.UncleanPlan, n int, leader int32) {
	w.Some.ElectedAsPlanned++
	i := slices.IndexFunc(plan.Replicas, func(r controller.PlannedReplica) bool { return r.Node == plan.Leader })
	if r := w.machines[leader].replicas[n]; leader != plan.Leader || r != nil && r.log.End() != plan.Replicas[i].End {
		w.fail("R9: node %d is elected for partition %d, but the plan was %+v", leader, n, plan)
	}
}

// checkWaited verifies that the setting has given the in-sync replicas time to return.
func (w *plane) checkWaited(n int, old *metadata.Partition, leader int32) {
	if waited := w.now - w.unclean.offlineMs[int32(n)]; waited < uncleanAfterMs {
		w.fail("R9: partition %d gets an unclean leader after %d ms", n, waited)
	}
	for _, id := range slices.Concat(old.ISR, old.ELR, []int32{leader}) {
		if waited := w.now - w.unclean.registeredMs[id]; waited < uncleanAfterMs {
			w.fail("R9: node %d is elected for partition %d, %d ms after node %d has registered", leader, n, waited, id)
		}
	}
}
