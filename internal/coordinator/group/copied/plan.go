package copied

import "github.com/chronik-io/chronik/internal/uuid"

// Stored is an offset that a coordinator has.
type Stored struct {
	Offset
	Copied bool // it has a Tag
}

// Here is what a coordinator knows of one group.
type Here struct {
	Share, Members bool
	// Offsets are those in the topics of the request's mirror.
	Offsets []Stored
	// Pending reports whether an open transaction has an offset of the group for the partition.
	Pending func(Partition) bool
	// Copying reports whether a topic exists, belongs to the request's mirror, and has not reached step 1 of its cut-over (X14).
	Copying func(topic uuid.UUID) bool
}

// Changes are the writes for one group. Offsets are stored with the request's Tag and leader epoch -1.
type Changes struct {
	Store  []Offset
	Delete []Partition
}

// Plan returns what to write for one group of a request that the Fence has admitted.
func Plan(r *Request, g *Group, here *Here) (c Changes, result Result) {
	switch {
	case here.Share:
		return c, Result{Refusal: ShareGroup}
	case here.Members:
		return c, Result{Refusal: HasMembers}
	}
	unread, moved := make(map[Partition]Stored, len(here.Offsets)), false
	for _, s := range here.Offsets {
		unread[s.Partition], moved = s, moved || !s.Copied
	}
	for _, o := range g.Offsets {
		old, exists := unread[o.Partition]
		delete(unread, o.Partition)
		switch {
		case !here.Copying(o.Topic):
			result.Closed++
		case exists && !old.Copied, here.Pending(o.Partition):
			result.Own++
		case o.Offset == Keep:
		case !exists || old.Offset != o:
			result.Changed++
			c.Store = append(c.Store, o)
		case r.Last:
			c.Store = append(c.Store, o)
		}
	}
	if moved { // the source expires the offsets of a group that has moved here, but the group still needs them
		return c, result
	}
	for _, s := range here.Offsets {
		if _, gone := unread[s.Partition]; gone && r.Complete[s.Partition] && here.Copying(s.Topic) && !here.Pending(s.Partition) {
			result.Changed++
			c.Delete = append(c.Delete, s.Partition)
		}
	}
	return c, result
}
