package chronikapi

// TopicID identifies a topic in a list.
type TopicID struct{ ID [16]byte }

// PurgeTopicsRequest asks the controller to delete topics permanently, whether or not they are in the trash.
type PurgeTopicsRequest struct {
	versioned
	Topics []TopicID
}

func (r *PurgeTopicsRequest) fields(w *wire) {
	list(w, &r.Topics, func(w *wire, t *TopicID) { w.id(&t.ID) })
}

// PurgedTopic is the outcome for one topic.
type PurgedTopic struct {
	TopicID      [16]byte
	Name         string
	ErrorCode    int16
	ErrorMessage string
}

// PurgeTopicsResponse contains one outcome for each topic of the request, in the same order.
type PurgeTopicsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Topics       []PurgedTopic
}

func (r *PurgeTopicsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Topics, func(w *wire, t *PurgedTopic) {
		w.id(&t.TopicID)
		w.string(&t.Name)
		w.i16(&t.ErrorCode)
		w.string(&t.ErrorMessage)
	})
}
