package chronikapi

// The actions of ChangeMirrorRequest.
const (
	MirrorPause  = "pause"
	MirrorResume = "resume"
	MirrorRecopy = "recopy"
	MirrorDelete = "delete"
	// MirrorAccept clears the present losses, growth and differences of a mirror (X23). It takes no topics.
	MirrorAccept = "accept"
)

// ChangeMirrorRequest asks the controller to pause, resume or recopy topics of a mirror, or to delete the mirror. It is safe to repeat.
type ChangeMirrorRequest struct {
	versioned
	Action string
	Mirror string
	// Topics is empty for all topics of the mirror that are still copied. MirrorRecopy needs topics, and MirrorDelete takes none.
	Topics []MirrorTopicName
	// Force makes MirrorResume accept that deleted keys may remain (X8).
	Force bool
	// ValidateOnly changes nothing. For MirrorRecopy it returns the ids of the topics, and the offsets that were committed here.
	ValidateOnly bool
}

// MirrorTopicName names a topic of a mirror.
type MirrorTopicName struct {
	Topic string
	// ID is the topic's id here. MirrorRecopy needs the one that ValidateOnly has returned, so that a repeated request does not discard
	// the new copy. The other actions ignore it.
	ID [16]byte
}

func (r *ChangeMirrorRequest) fields(w *wire) {
	w.string(&r.Action)
	w.string(&r.Mirror)
	list(w, &r.Topics, func(w *wire, t *MirrorTopicName) {
		w.string(&t.Topic)
		w.id(&t.ID)
	})
	w.bool(&r.Force)
	w.bool(&r.ValidateOnly)
}

// ChangeMirrorResponse is the outcome of a ChangeMirrorRequest. All topics are checked before one is changed.
type ChangeMirrorResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Topics are those that the request applies to.
	Topics []MirrorTopicName
	// Committed lists the offsets that were committed here, which MirrorRecopy moves to the trash with their topic.
	Committed []MirrorGroupTopic
	// HiddenGroups counts the entries that Committed leaves out: there are too many, or the client may not describe their groups.
	HiddenGroups int32
	// Accepted are sentences on what MirrorAccept clears.
	Accepted []string
}

// MirrorGroupTopic is a group's offsets in one topic.
type MirrorGroupTopic struct {
	Group, Topic string
}

func (r *ChangeMirrorResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Topics, func(w *wire, t *MirrorTopicName) {
		w.string(&t.Topic)
		w.id(&t.ID)
	})
	list(w, &r.Committed, func(w *wire, c *MirrorGroupTopic) {
		w.string(&c.Group)
		w.string(&c.Topic)
	})
	w.i32(&r.HiddenGroups)
	w.tagged(func(w *wire) { list(w, &r.Accepted, (*wire).string) })
}
