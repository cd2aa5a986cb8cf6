package chronikapi

// RestoreTopicRequest asks the controller to restore a deleted topic.
type RestoreTopicRequest struct {
	versioned
	TopicID [16]byte
	// Name is the new name of the topic; "" to keep its former name.
	Name string
	// Replace puts the topic that has the name now in the trash.
	Replace bool
	// ValidateOnly only checks whether the topic can be restored.
	ValidateOnly bool
}

func (r *RestoreTopicRequest) fields(w *wire) {
	w.id(&r.TopicID)
	w.string(&r.Name)
	w.bool(&r.Replace)
	w.bool(&r.ValidateOnly)
}

// RestoreTopicResponse is the outcome of a RestoreTopicRequest.
type RestoreTopicResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Name         string
	// ReplacedID is the topic that went to the trash; zero for none.
	ReplacedID [16]byte
	// NewReaders and NewWriters are the principals that may use the new name, but not the former one.
	// Compared says whether they are known: only in a dry run, to a client that may describe the ACLs.
	Compared               bool
	NewReaders, NewWriters []string
}

func (r *RestoreTopicResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.string(&r.Name)
	w.id(&r.ReplacedID)
	w.tagged(func(w *wire) {
		w.bool(&r.Compared)
		list(w, &r.NewReaders, (*wire).string)
		list(w, &r.NewWriters, (*wire).string)
	})
}
