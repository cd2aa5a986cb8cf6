package metadata

import (
	"iter"

	"github.com/chronik-io/chronik/internal/uuid"
)

// MirrorMark is what a mirror remembers of a topic that it created and that was deleted here (X17). Marks are entities of their own, so
// that a deletion costs the same however many came before. They end with their mirror.
type MirrorMark struct {
	MirrorID uuid.UUID `json:"mirrorId"`
	// Topic is the name on the source.
	Topic string `json:"topic"`
	// Recopy is set if the mirror is to create the topic again; the name is reserved until then. Otherwise the topic is excluded.
	Recopy bool `json:"recopy"`

	hash Hash
}

func mirrorMarkKey(mirror uuid.UUID, topic string) string {
	return "mirror-mark/" + mirror.String() + "/" + topic
}

// MirrorMark returns the mark of a topic's name, or nil.
func (im *Image) MirrorMark(mirror uuid.UUID, topic string) *MirrorMark {
	m, _ := im.marks.Get([]byte(mirrorMarkKey(mirror, topic)))
	return m
}

// MirrorMarks returns the marks of a mirror sorted by topic.
func (im *Image) MirrorMarks(mirror uuid.UUID) iter.Seq[*MirrorMark] {
	return walkPrefix(im.marks, []byte(mirrorMarkKey(mirror, "")))
}

// MirrorMarkCount returns the number of marks of all mirrors.
func (im *Image) MirrorMarkCount() int { return im.marks.Len() }

// MirrorExcludes reports whether a mirror no longer copies a topic, because its copy was deleted (X17).
func (im *Image) MirrorExcludes(mirror uuid.UUID, topic string) bool {
	m := im.MirrorMark(mirror, topic)
	return m != nil && !m.Recopy
}
