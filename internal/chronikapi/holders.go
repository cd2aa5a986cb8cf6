package chronikapi

// Holders says who else has the damaged offsets of a partition's leader. Package holders decides it.
type Holders struct {
	// Remedy is empty if the node is older, or does not lead the partition.
	Remedy   string
	Holdings []Holding // at most MaxHoldings
}

// MaxHoldings bounds Holders.Holdings.
const MaxHoldings = 64

// The values of Holders.Remedy.
const (
	RemedyRepair  = "repair"  // the leader gets past the damage by itself
	RemedyAnswer  = "answer"  // a replica or the store may have the offsets, and has to answer first
	RemedyRecopy  = "recopy"  // the source of a mirror has all that is left, and is still copied
	RemedyDiscard = "discard" // only a discard gets past some of the offsets
)

// Holding is what one holder has of a range of offsets. To is exclusive.
type Holding struct {
	From, To int64
	Holder   string
	State    string
	// Name is the id of a node, the name of a mirror, or what selects a backup in a restore.
	Name string
	// Topic is the topic's name in a backup or on a source, and Address the bootstrap list of a source.
	Topic, Address string
	// Recopy is set for a source from which the topic can be copied again.
	Recopy bool
	// Note limits what State says. It has no names or causes, which the reader may not be allowed to see.
	Note string
}

// The values of Holding.Holder.
const (
	HolderReplica = "replica"
	HolderStore   = "store" // the head of a tiered partition
	HolderBackup  = "backup"
	HolderUpload  = "upload" // the head of a partition that is not tiered, if no backup has that head
	HolderSource  = "source" // of a mirror
)

// The values of Holding.State.
const (
	HoldingSupplies = "supplies" // the leader can repair the range from it now
	HoldingSoon     = "soon"     // it will end the damage without an operator
	HoldingHas      = "has"      // an operator can get the records from it
	HoldingUnknown  = "unknown"  // it could not be checked
	HoldingDamaged  = "damaged"  // it should have the records, but its copy is damaged too
)

func (h *Holders) fields(w *wire) {
	w.string(&h.Remedy)
	list(w, &h.Holdings, func(w *wire, x *Holding) {
		w.i64(&x.From)
		w.i64(&x.To)
		for _, text := range []*string{&x.Holder, &x.State, &x.Name, &x.Topic, &x.Address, &x.Note} {
			w.string(text)
		}
		w.bool(&x.Recopy)
	})
}

// RepairedReplica is a replica that its node has repaired from the object store in the last hour.
type RepairedReplica struct {
	Topic     string
	Partition int32
}

func (r *NodeInfoResponse) holderFields(w *wire) {
	for i := 0; i < len(r.Damaged) && w.version >= 1; i++ {
		r.Damaged[i].Holders.fields(w)
	}
	list(w, &r.Repaired, func(w *wire, x *RepairedReplica) {
		w.string(&x.Topic)
		w.i32(&x.Partition)
	})
}
