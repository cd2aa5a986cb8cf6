package chronikapi

// ListClientsRequest asks a node which clients it has served recently.
type ListClientsRequest struct {
	versioned
	// Topic, unless empty, selects the clients that produce to this topic or fetch from it. Their bytes are then those of the topic.
	Topic string
}

func (r *ListClientsRequest) fields(w *wire) { w.string(&r.Topic) }

// ListClientsResponse contains what the node counted during the last WindowMs.
type ListClientsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	WindowMs     int64
	Clients      []ClientLoad
	// Unchecked is the number of clients that may use the request's topic, but are missing because not all of their topics were kept.
	Unchecked int32
}

// ClientLoad is what one user did with one client ID from one address.
type ClientLoad struct {
	User, ClientID, Address string
	// Software is the name and version that the client sent last, or empty.
	Software string
	// Others marks the sum of the client IDs of this user and address that have no entry of their own. If User is empty, it is the
	// sum of all users and addresses that have no entry.
	Others bool
	// Cut is set if User or ClientID is only the beginning of the name.
	Cut bool
	// Connections counts new connections. BytesIn and BytesOut count produced and fetched records.
	Connections, Requests, BytesIn, BytesOut, Errors, ThrottledMs int64
	LastError                                                     int16
	// Topics has only topics that the caller may describe. MoreTopics is set if the node has not kept all of the client's topics.
	Topics     []TopicLoad
	MoreTopics bool
	// WaitedMs is how long the client's connections have waited to append, together.
	WaitedMs int64
}

// TopicLoad is the bytes that a client produced to a topic and fetched from it.
type TopicLoad struct {
	Name              string
	BytesIn, BytesOut int64
}

func (r *ListClientsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.WindowMs)
	list(w, &r.Clients, func(w *wire, c *ClientLoad) {
		w.string(&c.User)
		w.string(&c.ClientID)
		w.string(&c.Address)
		w.string(&c.Software)
		w.bool(&c.Others)
		w.bool(&c.Cut)
		w.i64(&c.Connections)
		w.i64(&c.Requests)
		w.i64(&c.BytesIn)
		w.i64(&c.BytesOut)
		w.i64(&c.Errors)
		w.i64(&c.ThrottledMs)
		w.i16(&c.LastError)
		list(w, &c.Topics, func(w *wire, t *TopicLoad) {
			w.string(&t.Name)
			w.i64(&t.BytesIn)
			w.i64(&t.BytesOut)
		})
		w.bool(&c.MoreTopics)
		w.tagged(func(w *wire) { w.i64(&c.WaitedMs) })
	})
	w.i32(&r.Unchecked)
}
