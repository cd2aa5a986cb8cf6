package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// takePlan is takeSteps, and notes which deletions are final.
func (rb *Rollbacks) takePlan(d *draft, steps []metadata.UndoStep, space *disks) error {
	now := d.image()
	if err := rb.takeSteps(d, steps); err != nil {
		return err
	}
	risks := rb.topics.trashRisks(now, d.image(), space)
	for i := range steps {
		if step := &steps[i]; step.Kind == metadata.UndoDelete && risks[step.TopicID].Reason != "" {
			step.Reason = "the topic did not exist; " + risks[step.TopicID].Reason
		}
	}
	return nil
}

// takeSteps adds the events of a rollback's steps. A step that would be refused as a request is left out: it is marked
// as impossible, with the reason (B4).
func (rb *Rollbacks) takeSteps(d *draft, steps []metadata.UndoStep) error {
	deletes := false
	for len(steps) > 0 {
		n := 1
		for n < len(steps) && steps[0].Kind == metadata.UndoSetting && steps[n].Kind == metadata.UndoSetting && steps[n].Resource == steps[0].Resource {
			n++
		}
		deletes = deletes || steps[0].Kind == metadata.UndoDelete
		err := rb.takeTogether(d, steps[:n])
		if n > 1 && isRefusal(err) {
			err = nil
			for i := range n {
				if err = leaveOut(&steps[i], rb.takeTogether(d, steps[i:i+1])); err != nil {
					break
				}
			}
		}
		if err = leaveOut(&steps[0], err); err != nil {
			return err
		}
		steps = steps[n:]
	}
	if deletes {
		return rb.topics.shrinkTrash(d)
	}
	return nil
}

// leaveOut records why a step is left out. It returns err if it is not a refusal.
func leaveOut(s *metadata.UndoStep, err error) error {
	if err == nil || !isRefusal(err) {
		return err
	}
	s.Kind, s.Class, s.Reason = metadata.UndoNothing, metadata.UndoImpossible, err.Error()
	return nil
}

// takeTogether adds the events of a group of steps, all or none. A group is the setting changes of one resource, or a
// single step of another kind.
func (rb *Rollbacks) takeTogether(d *draft, steps []metadata.UndoStep) error {
	before := *d
	before.events = slices.Clip(d.events)
	err := rb.takeStep(d, steps)
	if err != nil {
		*d = before
	}
	return err
}

func (rb *Rollbacks) takeStep(d *draft, steps []metadata.UndoStep) error {
	s := &steps[0]
	t := d.image().TopicByID(s.TopicID)
	switch s.Kind {
	case metadata.UndoSetting:
		r := ResourceChanges{Resource: s.Resource}
		for i := range steps {
			ch := ConfigChange{Name: steps[i].Field, Op: OpSet, Value: steps[i].To}
			if ch.Value == nil {
				ch.Op = OpDelete
			}
			r.Changes = append(r.Changes, ch)
		}
		return rb.settings.alterResource(d, d.image(), &r, rb.settings.incremental)
	case metadata.UndoDelete:
		ref := TopicRef{ID: s.TopicID}
		return rb.topics.deleteTopic(d, ref, ref, rb.trashOnly)
	case metadata.UndoRestore:
		return rb.topics.restoreTopic(d, t, s.Topic)
	case metadata.UndoRename:
		if err := rb.topics.trashTopic(d, t); err != nil {
			return err
		}
		return rb.topics.restoreTopic(d, d.image().TopicByID(s.TopicID), s.Topic)
	case metadata.UndoRecreate:
		n := NewTopic{Name: s.Topic, Partitions: int32(s.Lost.Partitions), ReplicationFactor: int32(s.Lost.Replicas)}
		for name, v := range s.Lost.Configs {
			n.Configs = append(n.Configs, ConfigValue{name, &v})
		}
		return rb.topics.createTopic(d, &n, false, &TopicResult{})
	case metadata.UndoReplicas:
		return reassign(d, &Reassignment{TopicPartition: TopicPartition{Topic: s.Topic, Partition: s.Partition}, Replicas: s.Replicas}, false)
	case metadata.UndoACLs:
		if slices.ContainsFunc(s.ACLs.Add, isDenial) { // the other steps could allow too much without it
			return d.add(s.ACLs)
		}
		return d.addACLs(s.ACLs)
	}
	return nil
}

// trashOnly puts a topic in the trash, and refuses where it would be deleted permanently.
func (rb *Rollbacks) trashOnly(d *draft, t *metadata.Topic) error {
	if !rb.topics.keepsDeleted(d.image(), t) {
		return refuse(ErrInvalidRequest, "The cluster does not keep this topic after its deletion, so a rollback does not delete it.")
	}
	return rb.topics.trashTopic(d, t)
}
