package controller

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// mirrorBatch bounds the items of one proposal about mirrors, so that their events always fit.
const mirrorBatch = 500

// Mirrors executes the operations on mirrors and their topics.
type Mirrors struct {
	*proposer
	settings *settingRules
	topics   *topicRules
	newID    func() uuid.UUID
	ask      atomic.Pointer[SourceQuestion]
}

// CreateMirror creates a mirror without topics, and returns it. It sets CreatedMs, and ID unless the caller has chosen one. It succeeds
// if a mirror with this id and name exists, so that a request can be repeated.
func (ms *Mirrors) CreateMirror(ctx context.Context, m metadata.Mirror, validateOnly bool) (*metadata.Mirror, error) {
	if m.ID.IsZero() {
		m.ID = ms.newID()
	}
	m.CreatedMs, m.CutOverMs, m.Progress = ms.nowMs(), 0, metadata.MirrorProgress{}
	var created *metadata.Mirror
	err := ms.propose(ctx, "create mirror", func(d *draft) error {
		if created = d.image().MirrorByID(m.ID); created != nil && created.Name == m.Name {
			return nil
		}
		ev := &metadata.MirrorCreated{Mirror: m}
		if err := checkNewMirror(d.image(), ev); err != nil {
			return err
		}
		if created = &m; validateOnly {
			return nil
		}
		return d.add(ev)
	})
	if err != nil {
		return nil, err
	}
	return created, nil
}

func checkNewMirror(im *metadata.Image, ev *metadata.MirrorCreated) error {
	m := &ev.Mirror
	if v := im.Cluster().MetadataVersion; v < metadata.MirrorVersion {
		return refuse(metadata.ErrVersion, "Mirrors are not available at metadata.version %d."+finalizeHint, v)
	}
	if err := m.Check(); err != nil {
		return refuse(ErrInvalidRequest, "Invalid mirror: %s.", err)
	}
	switch v := im.Cluster().MetadataVersion; {
	case len(m.Tier) > 0 && v < metadata.MirrorTierVersion:
		return refuse(metadata.ErrVersion, "--tier is not available at metadata.version %d."+finalizeHint, v)
	case len(m.Tier) > 0 && im.Store() == nil:
		return refuse(ErrInvalidRequest, "--tier needs a store, and the cluster has none. Set store.url on every node. If it is set, run: chronikctl store status")
	case im.Mirror(m.Name) != nil:
		return refuse(ErrMirrorExists, "Mirror %s already exists. Choose another name.", m.Name)
	case im.MirrorByID(m.ID) != nil:
		return refuse(ErrMirrorExists, "Another mirror has the id %s.", m.ID)
	case m.SourceClusterID == im.Cluster().ID:
		return refuse(ErrInvalidRequest, "The source has the id of this cluster, %s. A cluster cannot mirror itself.", m.SourceClusterID)
	case len(im.Mirrors()) >= metadata.MaxMirrors:
		return refuse(ErrInvalidRequest, "A cluster can have at most %d mirrors.", metadata.MaxMirrors)
	case len(metadata.AppendEvent(nil, ev)) > metalog.MaxEntryBytes/2:
		return refuse(ErrInvalidRequest, "The mirror's patterns and the source's DENY ACLs take more than %d bytes.", metalog.MaxEntryBytes/2)
	}
	return nil
}

// DeleteMirror deletes a mirror. Its topics and ACLs stay. It refuses while one of its topics outside the trash is read-only (X17).
func (ms *Mirrors) DeleteMirror(ctx context.Context, mirror uuid.UUID) error {
	return ms.propose(ctx, "delete mirror", func(d *draft) error {
		m, err := mirrorByID(d.image(), mirror)
		if err != nil {
			return err
		}
		readOnly := slices.DeleteFunc(slices.Collect(d.image().MirrorTopics(mirror)), func(t *metadata.Topic) bool { return !t.ReadOnly() })
		if len(readOnly) > 0 {
			return refuse(ErrMirrorState, "Mirror %s still has %d read-only topic(s), such as %s. Promote them, fail over, or delete them first.",
				m.Name, len(readOnly), readOnly[0].Name)
		}
		return d.add(&metadata.MirrorDeleted{Name: m.Name, MirrorID: m.ID})
	})
}

func mirrorByID(im *metadata.Image, id uuid.UUID) (*metadata.Mirror, error) {
	if m := im.MirrorByID(id); m != nil {
		return m, nil
	}
	return nil, refuse(ErrUnknownMirror, "There is no mirror with id %s.", id)
}

// mirrorTopic returns a topic outside the trash that a mirror created.
func mirrorTopic(im *metadata.Image, id uuid.UUID) (*metadata.Topic, error) {
	t := im.ClientTopicByID(id)
	switch {
	case t == nil:
		return nil, refuse(ErrUnknownTopicID, "There is no topic with id %s.", id)
	case t.Mirror == nil:
		return nil, refuse(ErrMirrorState, "Topic %s does not belong to a mirror.", t.Name)
	}
	return t, nil
}

// checkAwaitsCutOver refuses a mirror topic whose cut-over has begun.
func checkAwaitsCutOver(t *metadata.Topic) error {
	if !t.AwaitsCutOver() {
		return refuse(ErrMirrorState, "Topic %s is no longer copied: %s has ended that.", t.Name, t.Mirror.Kind)
	}
	return nil
}

// checkFollows refuses a mirror topic that can no longer follow its source.
func checkFollows(im *metadata.Image, t *metadata.Topic) error {
	const remedy = " Fail over to make it writable, or delete it."
	switch err := checkAwaitsCutOver(t); {
	case err != nil:
		return err
	case im.MirrorOf(t) == nil:
		return refuse(ErrMirrorState, "Topic %s cannot be copied, because its mirror %s was deleted."+remedy, t.Name, t.Mirror.MirrorName)
	case !t.HasSourceName():
		return refuse(ErrMirrorState, "Topic %s cannot be copied, because it is named %s on the source."+remedy, t.Name, t.Mirror.SourceName)
	}
	return nil
}

// followingTopic returns a mirror topic that follows its source, or can be resumed.
func followingTopic(im *metadata.Image, id uuid.UUID) (*metadata.Topic, error) {
	t, err := mirrorTopic(im, id)
	if err != nil {
		return nil, err
	}
	return t, checkFollows(im, t)
}
