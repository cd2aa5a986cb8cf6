package core

import "slices"

// Member is a broker that has a replica, as an image shows it.
type Member struct {
	ID int32
	// BrokerEpoch identifies the registered incarnation; 0 for none.
	BrokerEpoch int64
	// Nonce is the boot nonce of that incarnation.
	Nonce uint64
	// Away: the broker is fenced or about to stop, and cannot join the ISR.
	Away bool
}

// View is a partition's state in one image, with the brokers that have replicas. It is immutable.
type View struct {
	Leader         int32
	LeaderEpoch    int32
	PartitionEpoch int32
	// UncleanEpoch is the leader epoch of the last unclean election, 0 for none.
	UncleanEpoch int32
	ISR, ELR     []int32
	// Members are the replicas in the order of the assignment.
	Members []Member
	// HandsProducers: followers take over the leader's producer table before they join the ISR (K6). Replicas of
	// clusters below metadata.version 2 do not support these frames.
	HandsProducers bool
	// Yields: a leader that is cut off from its followers yields (H6). Controllers of clusters below
	// metadata.ProgressVersion may not support that.
	Yields bool
	// MinISR is min.insync.replicas of the topic, at most the number of replicas.
	MinISR int
	// Mirror is nil unless a mirror created the partition.
	Mirror *Mirror
}

// Member returns a replica's broker, or nil.
func (v *View) Member(id int32) *Member {
	for i := range v.Members {
		if v.Members[i].ID == id {
			return &v.Members[i]
		}
	}
	return nil
}

// InISR reports whether the broker is in the ISR.
func (v *View) InISR(id int32) bool { return slices.Contains(v.ISR, id) }

// Counts reports whether acknowledged records may depend on the broker's copy: it is in the ISR or the ELR.
func (v *View) Counts(id int32) bool { return v.InISR(id) || slices.Contains(v.ELR, id) }

// Lineage is what the cores need of a log: its start and end, and the leader epochs of its records.
type Lineage interface {
	Start() int64
	End() int64
	// EpochAt returns the leader epoch of the record at an offset; false if there is none.
	EpochAt(offset int64) (epoch int32, ok bool)
	// EpochEnd returns the largest epoch <= epoch and the offset where it ends; -1, -1 if epoch is above all
	// known ones.
	EpochEnd(epoch int32) (found int32, end int64)
}

// epochBefore returns the epoch of the record before offset; -1 if there is none, or it was deleted.
func epochBefore(l Lineage, offset int64) int32 {
	if offset <= l.Start() {
		return -1
	}
	epoch, ok := l.EpochAt(offset - 1)
	if !ok {
		return -1
	}
	return epoch
}
