package mirror

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// checkVersion refuses requests other than Describe in a cluster that cannot have mirrors.
func checkVersion(im *metadata.Image) error {
	if v := im.Cluster().MetadataVersion; v < metadata.MirrorVersion {
		return refuse(metadata.ErrVersion, "Mirrors are not available at metadata.version %d. When all nodes run the new release, run: "+
			"chronikctl cluster upgrade --finalize", v)
	}
	return nil
}

func unknownMirror(name string) error {
	return refuse(controller.ErrUnknownMirror, "There is no mirror %.80q.", name)
}

func findMirror(im *metadata.Image, name string) (*metadata.Mirror, error) {
	if m := im.Mirror(name); m != nil {
		return m, nil
	}
	return nil, unknownMirror(name)
}

// namedTopics returns mirror topics by name, sorted and each once. Unless m is nil, they must be its topics.
func namedTopics(im *metadata.Image, m *metadata.Mirror, names []string) (topics []*metadata.Topic, _ error) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		t := im.ClientTopic(name)
		switch {
		case t == nil:
			return nil, refuse(controller.ErrUnknownTopic, "There is no topic %.260q in this cluster.", name)
		case t.Mirror == nil:
			return nil, refuse(controller.ErrMirrorState, "Topic %s does not belong to a mirror.", name)
		case m != nil && t.Mirror.MirrorID != m.ID:
			return nil, refuse(controller.ErrMirrorState, "Topic %s does not belong to mirror %s.", name, m.Name)
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// awaiting returns the topics whose cut-over has not begun.
func awaiting(topics []*metadata.Topic) []*metadata.Topic {
	return slices.DeleteFunc(slices.Clone(topics), func(t *metadata.Topic) bool { return !t.AwaitsCutOver() })
}

func idsOf(topics []*metadata.Topic) []uuid.UUID {
	ids := make([]uuid.UUID, len(topics))
	for i, t := range topics {
		ids[i] = t.ID
	}
	return ids
}

// firstError returns the error of a change of several topics, or its first refusal.
func firstError(refusals []error, err error) error {
	if i := slices.IndexFunc(refusals, func(e error) bool { return e != nil }); err == nil && i >= 0 {
		return refusals[i]
	}
	return err
}
