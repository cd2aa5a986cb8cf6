package chronikapi

// Outline is what a verdict on the cluster needs, and Kafka's APIs do not tell a client: the state of the topics that it may not describe,
// without their names, and the brokers that have no address on its listener.
type Outline struct {
	// Present is false if the outline was not requested, or the node is older.
	Present bool
	Topics  []OutlineTopic
	Brokers []OutlineBroker
}

// OutlineTopic is a topic of which a client does not learn everything otherwise.
type OutlineTopic struct {
	// Key is the same on all nodes. It reveals neither the name nor the id.
	Key int64
	// Hidden is set if the client may not describe the topic. Name is empty then, unless the topic is internal.
	Hidden   bool
	Name     string
	Internal bool
	MinISR   int32 // min.insync.replicas, which may exceed the number of replicas
	// Partitions are in order. They are omitted if Metadata has all that is in them.
	Partitions []OutlinePartition
}

// OutlinePartition is the state of a partition.
type OutlinePartition struct {
	Leader                int32 // -1: none that is in service
	Replicas, ISR, Adding []int32
	// Damaged is set if the replica on the answering node has unreadable data.
	Damaged bool
}

// OutlineBroker is a registered broker without an address on the client's listener.
type OutlineBroker struct {
	NodeID int32
	Fenced bool
	// Rack is its broker.rack. RackKnown is false if the answering node is older.
	Rack      string
	RackKnown bool
}

func (o *Outline) fields(w *wire) {
	w.bool(&o.Present)
	list(w, &o.Topics, func(w *wire, t *OutlineTopic) {
		w.i64(&t.Key)
		w.bool(&t.Hidden)
		w.string(&t.Name)
		w.bool(&t.Internal)
		w.i32(&t.MinISR)
		list(w, &t.Partitions, func(w *wire, p *OutlinePartition) {
			w.i32(&p.Leader)
			list(w, &p.Replicas, (*wire).i32)
			list(w, &p.ISR, (*wire).i32)
			list(w, &p.Adding, (*wire).i32)
			w.bool(&p.Damaged)
		})
	})
	list(w, &o.Brokers, func(w *wire, b *OutlineBroker) {
		w.i32(&b.NodeID)
		w.bool(&b.Fenced)
		w.tagged(func(w *wire) { w.string(&b.Rack) }, func(w *wire) { w.bool(&b.RackKnown) })
	})
}
