package mirror

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// coordinatorWait is how long the plan of a recopy waits for the group coordinators.
	coordinatorWait = 6 * time.Second
	// maxListed bounds the groups, skipped items and excluded topics in a response.
	maxListed = 10_000
)

// Change pauses, resumes or recopies topics of a mirror, accepts its findings, or deletes it.
func (d *Director) Change(ctx context.Context, req *chronikapi.ChangeMirrorRequest) (*chronikapi.ChangeMirrorResponse, error) {
	if err := checkVersion(d.image()); err != nil {
		return nil, err
	}
	m, err := findMirror(d.image(), req.Mirror)
	if err != nil {
		return nil, err
	}
	w, err := d.watchOf(m)
	if err != nil {
		return nil, err
	}
	if req.Force && req.Action != chronikapi.MirrorResume {
		return nil, refuse(ErrInvalid, "Only resume can be forced.")
	}
	resp := &chronikapi.ChangeMirrorResponse{}
	switch req.Action {
	case chronikapi.MirrorPause, chronikapi.MirrorResume:
		err = d.exclusively(ctx, func() error { return d.pauseOrResume(ctx, m, req, resp) })
	case chronikapi.MirrorRecopy:
		if req.ValidateOnly {
			if err = d.planRecopy(ctx, m, req.Topics, resp); err == nil {
				err = w.checkSourceHas(ctx, namesOf(resp.Topics))
			}
		} else {
			err = d.exclusively(ctx, func() error { return d.recopy(ctx, m, req.Topics, resp) })
		}
	case chronikapi.MirrorAccept:
		err = d.exclusively(ctx, func() error { return w.accept(ctx, req, resp) })
	case chronikapi.MirrorDelete:
		err = d.delete(ctx, m, req)
	default:
		err = refuse(ErrInvalid, "%.40q is not a change of a mirror.", req.Action)
	}
	if err != nil {
		return nil, err
	}
	if !req.ValidateOnly {
		w.log.Info("mirror changed", "action", req.Action, "topics", len(resp.Topics), "force", req.Force)
		switch req.Action {
		case chronikapi.MirrorResume:
			signal(w.due)
		case chronikapi.MirrorRecopy:
			w.reconcileSoon(ctx)
		}
	}
	return resp, nil
}

func namesOf(topics []chronikapi.MirrorTopicName) (names []string) {
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	return names
}

func (d *Director) pauseOrResume(ctx context.Context, m *metadata.Mirror, req *chronikapi.ChangeMirrorRequest, resp *chronikapi.ChangeMirrorResponse) error {
	im, resume := d.image(), req.Action == chronikapi.MirrorResume
	topics, err := namedTopics(im, m, namesOf(req.Topics))
	if err != nil {
		return err
	}
	if len(req.Topics) == 0 {
		topics = slices.DeleteFunc(slices.Collect(im.MirrorTopics(m.ID)), func(t *metadata.Topic) bool { return checkFollows(t) != nil })
	}
	for _, t := range topics {
		if err := checkFollows(t); err != nil {
			return err
		}
		if err := checkForce(t, req.Force); err != nil {
			return err
		}
		resp.Topics = append(resp.Topics, chronikapi.MirrorTopicName{Topic: t.Name, ID: t.ID})
	}
	switch {
	case req.ValidateOnly:
		return nil
	case resume:
		return firstError(d.o.Controller.ResumeMirrorTopics(ctx, idsOf(topics), req.Force))
	}
	return firstError(d.o.Controller.PauseMirrorTopics(ctx, idsOf(topics)))
}

// checkFollows and checkForce refuse what the controller would refuse for one topic, before it has changed the others.
func checkFollows(t *metadata.Topic) error {
	switch {
	case !t.AwaitsCutOver():
		return refuse(controller.ErrMirrorState, "Topic %s is no longer copied: %s has ended that.", t.Name, t.Mirror.Kind)
	case !t.HasSourceName():
		return refuse(controller.ErrMirrorState, "Topic %s cannot be copied, because it has another name on the source. Fail over to make it "+
			"writable, or delete it.", t.Name)
	}
	return nil
}

func checkForce(t *metadata.Topic, force bool) error {
	for n, p := range t.Partitions {
		if h := p.Halt(); force && h != nil && h.Code == metadata.HaltMarker {
			return refuse(controller.ErrMirrorState, "Partition %d of topic %s may have missed the end of a transaction, and continuing could "+
				"expose aborted records. Recopy the topic.", n, t.Name)
		}
	}
	return nil
}

// recopied returns the id that identifies the present copy of a topic in a recopy. For a topic that was deleted here it is the mirror's.
func recopied(im *metadata.Image, m *metadata.Mirror, name string) (uuid.UUID, error) {
	if im.ClientTopic(name) == nil && im.MirrorMark(m.ID, name) != nil {
		return m.ID, nil
	}
	topics, err := namedTopics(im, m, []string{name})
	if err != nil {
		return uuid.UUID{}, err
	}
	return topics[0].ID, checkFollows(topics[0])
}

var errNoTopics = refuse(ErrInvalid, "Name the topics to copy again.")

// planRecopy identifies the topics, and lists the offsets that would go to the trash with them (X8).
func (d *Director) planRecopy(ctx context.Context, m *metadata.Mirror, topics []chronikapi.MirrorTopicName, resp *chronikapi.ChangeMirrorResponse) error {
	if len(topics) == 0 {
		return errNoTopics
	}
	im := d.image()
	var ids []uuid.UUID
	for _, name := range slices.Compact(slices.Sorted(slices.Values(namesOf(topics)))) {
		id, err := recopied(im, m, name)
		if err != nil {
			return err
		}
		if resp.Topics = append(resp.Topics, chronikapi.MirrorTopicName{Topic: name, ID: id}); id != m.ID {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, coordinatorWait)
	defer cancel()
	own, err := d.o.Offsets.CommittedHere(ctx, ids)
	if err != nil {
		return refuse(ErrUnavailable, "Cannot list the offsets that were committed here: %v.", err)
	}
	for _, o := range own[:min(len(own), maxListed)] {
		resp.Committed = append(resp.Committed, chronikapi.MirrorGroupTopic{Group: o.Group, Topic: im.LabelOf(o.Topic)})
	}
	resp.HiddenGroups = int32(len(own) - len(resp.Committed))
	return nil
}

// checkSourceHas refuses a recopy that would discard the only copy of a topic.
func (w *watch) checkSourceHas(ctx context.Context, names []string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout/2)
	defer cancel()
	found, err := w.client().Topics(ctx, names)
	for _, t := range found.Topics {
		if source.KindOf(t.Err) == source.Missing {
			return refuse(controller.ErrMirrorState, "The source has no topic %s to copy again. Fail over to keep its records, or delete it.", t.Name)
		}
		err = cmp.Or(err, t.Err)
	}
	if err != nil {
		return refuse(controller.ErrMirrorState, "The copy stays, because the source cannot be read: %s.", text(err))
	}
	return nil
}

// recopy discards the copies that the request identifies. One that has a successor was discarded by an earlier request.
func (d *Director) recopy(ctx context.Context, m *metadata.Mirror, topics []chronikapi.MirrorTopicName, resp *chronikapi.ChangeMirrorResponse) error {
	if len(topics) == 0 {
		return errNoTopics
	}
	im := d.image()
	var names []string
	for _, t := range topics {
		id, err := recopied(im, m, t.Topic)
		switch {
		case err != nil:
			return err
		case t.ID == uuid.UUID{}:
			return refuse(ErrInvalid, "The request lacks the id of topic %s.", t.Topic)
		case id == t.ID || id == m.ID:
			names = append(names, t.Topic)
		}
	}
	resp.Topics = topics
	return firstError(d.o.Controller.RecopyMirrorTopics(ctx, m.ID, names))
}

func (d *Director) delete(ctx context.Context, m *metadata.Mirror, req *chronikapi.ChangeMirrorRequest) error {
	if len(req.Topics) > 0 {
		return refuse(ErrInvalid, "A mirror is deleted as a whole. To stop copying a topic, delete the topic.")
	}
	if !req.ValidateOnly {
		return d.o.Controller.DeleteMirror(ctx, m.ID)
	}
	for t := range d.image().MirrorTopics(m.ID) {
		if t.ReadOnly() {
			return refuse(controller.ErrMirrorState, "Mirror %s still has read-only topics. Promote them, fail over, or delete them first.", m.Name)
		}
	}
	return nil
}
