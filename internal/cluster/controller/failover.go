package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// transition is the new state of one partition while the controller decides on a change.
type transition struct {
	im     *metadata.Image // brokers as they are after the change that is decided on
	topic  *metadata.Topic
	n      int32
	old    *metadata.Partition
	min    int
	leader int32
	isr    []int32
	elr    []int32
	next   *successors // shared by the batch
	fit    Fitness     // for the topic; where it is nil, relieve corrects the choice
}

// transitions returns a transition for each matching partition, with its current state.
func transitions(im *metadata.Image, match func(p *metadata.Partition) bool) []*transition {
	var found []*transition
	next := newSuccessors(im)
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if match(p) {
				found = append(found, &transition{im: im, topic: t, n: int32(n), old: p, min: im.MinISR(t.Name, len(p.OriginalReplicas())), leader: p.Leader,
					isr: p.ISR, elr: p.ELR, next: next})
			}
		}
	}
	return found
}

func without(ids []int32, id int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(x int32) bool { return x == id })
}

// drop removes an unavailable broker from the ISR. It remains eligible to lead while too few replicas are
// left to acknowledge records. With a minimum of one the last member stays, because it may have acknowledged
// records alone.
func (x *transition) drop(id int32) {
	if slices.Contains(x.isr, id) {
		isr := without(x.isr, id)
		if len(isr) == 0 && x.min == 1 {
			isr = []int32{id}
		}
		x.elr = nextELR(x.isr, x.elr, isr, x.min)
		x.isr = isr
	}
	if len(x.isr) >= x.min {
		x.elr = nil
	}
}

// lose removes a broker that has lost its data from ISR and ELR.
func (x *transition) lose(id int32) {
	isr := without(x.isr, id)
	x.elr = without(nextELR(x.isr, x.elr, isr, x.min), id)
	x.isr = isr
}

// elect chooses a new leader, other than gone, if the current one cannot lead. See successors for its choice. Eligible
// leader replicas can lead only when the ISR is empty, because its members may have more records.
func (x *transition) elect(gone int32) {
	keeps := x.leader != metadata.NoLeader && x.leader != gone && slices.Contains(x.isr, x.leader)
	if keeps && !x.im.Broker(x.leader).Fenced {
		return
	}
	from := x.isr
	if len(x.isr) == 0 {
		from = x.elr
	}
	if id, ok := x.next.choose(x.old, from, gone, x.fit); ok {
		x.leader = id
		if len(x.isr) == 0 {
			x.isr, x.elr = []int32{id}, without(x.elr, id)
			if len(x.isr) >= x.min {
				x.elr = nil
			}
		}
		return
	}
	if !keeps { // a leader that has registered and is not in service yet keeps its role
		x.leader = metadata.NoLeader
	}
}

// event returns the event that makes the change, or nil if there is none.
func (x *transition) event() metadata.Event {
	if x.leader != x.old.Leader {
		return &metadata.SetLeader{Name: x.topic.Name, TopicID: x.topic.ID, Partition: x.n, Leader: x.leader, ISR: x.isr, ELR: x.elr,
			LeaderEpoch: x.old.LeaderEpoch + 1, PartitionEpoch: x.old.PartitionEpoch + 1}
	}
	if !slices.Equal(x.isr, x.old.ISR) || !slices.Equal(x.elr, x.old.ELR) {
		return &metadata.UpdateISR{Name: x.topic.Name, TopicID: x.topic.ID, Partition: x.n, ISR: x.isr, ELR: x.elr, BrokerEpochs: brokerEpochs(x.im, x.isr),
			LeaderEpoch: x.old.LeaderEpoch, PartitionEpoch: x.old.PartitionEpoch + 1}
	}
	return nil
}

// events returns the events of many partitions, new leaders first because clients wait for them.
func events(xs []*transition) []metadata.Event {
	var leaders, rest []metadata.Event
	for _, x := range xs {
		switch ev := x.event().(type) {
		case *metadata.SetLeader:
			leaders = append(leaders, ev)
		case *metadata.UpdateISR:
			rest = append(rest, ev)
		}
	}
	return append(leaders, rest...)
}

// DecideFence takes a broker out of service, and removes it from all ISRs and leaderships. A broker that is
// already fenced may still be in ISRs, because it has registered and is not in service yet. It is then
// removed from them.
func DecideFence(im *metadata.Image, id int32, epoch int64, fit Fitness) ([]metadata.Event, error) {
	b, err := incarnation(im, id, epoch)
	if err != nil {
		return nil, err
	}
	var out []metadata.Event
	if !b.Fenced {
		out = append(out, &metadata.BrokerFenced{BrokerID: id, BrokerEpoch: epoch})
	}
	xs := transitions(im, func(p *metadata.Partition) bool { return p.Leader == id || p.InISR(id) })
	for _, x := range xs {
		x.fit = fit.of(im, x.topic)
		x.drop(id)
		x.elect(id)
	}
	return append(out, events(xs)...), nil
}

// DecideUnfence puts a broker into service. It becomes the leader of partitions that have none and that it
// can lead.
func DecideUnfence(im *metadata.Image, id int32, epoch int64) ([]metadata.Event, error) {
	b, err := incarnation(im, id, epoch)
	if err != nil {
		return nil, err
	}
	var out []metadata.Event
	if b.Fenced {
		out = append(out, &metadata.BrokerUnfenced{BrokerID: id, BrokerEpoch: epoch})
	}
	after, err := following(im, out)
	if err != nil {
		return nil, err
	}
	return append(out, comes(after, id)...), nil
}

// comes returns the events that elect a newly unfenced broker in the partitions that have no usable leader and that it can lead.
func comes(im *metadata.Image, id int32) []metadata.Event {
	xs := transitions(im, func(p *metadata.Partition) bool {
		return p.InISR(id) || len(p.ISR) == 0 && p.InELR(id)
	})
	for _, x := range xs {
		x.elect(metadata.NoLeader)
	}
	return events(xs)
}

// DecideRegistration registers an incarnation of a broker under this epoch, which must be above the previous
// one.
//
// If the broker has the same disk as before, it stays in its ISRs and ELRs: it has what it acknowledged, or
// reports a loss before it takes part. Partitions that it led get a new leader epoch, and another leader if
// the broker is registered without service and another member of the ISR can lead. With another disk it first
// leaves all ISRs and ELRs; only a fenced broker can have changed its disk.
func DecideRegistration(im *metadata.Image, r *Registration, epoch int64) ([]metadata.Event, error) {
	old := im.Broker(r.BrokerID)
	if old != nil && old.Incarnation == r.Incarnation {
		return registered(im, r), nil
	}
	var out []metadata.Event
	if old != nil && old.DiskID != r.DiskID {
		if !old.Fenced {
			return nil, refuse(ErrDuplicateBroker, "Another broker is registered with that broker id, with disk %s.", old.DiskID)
		}
		xs := transitions(im, func(p *metadata.Partition) bool { return p.InISR(r.BrokerID) || p.InELR(r.BrokerID) })
		for _, x := range xs {
			x.lose(r.BrokerID)
			x.elect(r.BrokerID)
		}
		out = events(xs)
	}
	out = append(out, &metadata.BrokerRegistered{BrokerID: r.BrokerID, BrokerEpoch: epoch, Incarnation: r.Incarnation, DiskID: r.DiskID,
		Endpoints: r.Endpoints, Rack: r.Rack, Fenced: r.Fenced})
	after, err := following(im, out)
	if err != nil {
		return nil, err
	}
	return append(out, registered(after, r)...), nil
}

// registered returns the elections that follow from a registration that the image contains.
func registered(im *metadata.Image, r *Registration) []metadata.Event {
	if b := im.Broker(r.BrokerID); !b.Fenced {
		return comes(im, r.BrokerID)
	}
	xs := transitions(im, func(p *metadata.Partition) bool { return p.Leader == r.BrokerID })
	for _, x := range xs {
		x.elect(metadata.NoLeader)
	}
	return events(xs)
}

// DecideResign prepares a broker's shutdown. The broker gets no more leaderships. It leaves the ISRs that
// remain large enough, so that no record waits for it after it has stopped. It hands over the partitions that
// it leads (G20). If leave is set, because the time for hand-overs is up, other replicas take over immediately where they can; records that
// only this broker has are then lost. It keeps the partitions that no other replica can lead.
func DecideResign(im *metadata.Image, id int32, epoch int64, leave bool) ([]metadata.Event, error) {
	return decideResignation(im, id, epoch, leave, true)
}

// followedMost is the number of partitions that a stopping broker may follow, and still leave their ISRs before its leaderships have moved.
// It takes about as long as one batch of hand-overs.
const followedMost = 1000

// leadershipsFirst reports whether a broker leads a partition that another one can lead, and follows more than followedMost.
func leadershipsFirst(im *metadata.Image, id int32) bool {
	successor := func(other int32) bool { return other != id && im.InService(other) }
	leads, followed := false, 0
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == id {
				leads = leads || slices.ContainsFunc(p.ISR, successor)
			} else if p.InISR(id) {
				followed++
			}
		}
	}
	return leads && followed > followedMost
}

// decideResignation is DecideResign. It changes the partitions that others lead only if followed is set.
func decideResignation(im *metadata.Image, id int32, epoch int64, leave, followed bool) ([]metadata.Event, error) {
	b, err := incarnation(im, id, epoch)
	if err != nil {
		return nil, err
	}
	var out []metadata.Event
	if !b.Stopping {
		out = append(out, &metadata.BrokerStopping{BrokerID: id, BrokerEpoch: epoch})
	}
	xs := transitions(im, func(p *metadata.Partition) bool {
		if p.Leader == id {
			return leave && p.InISR(id)
		}
		return followed && p.InISR(id)
	})
	for _, x := range xs {
		if x.leader == id {
			to, ok := x.next.choose(x.old, x.isr, id, nil)
			if !ok {
				continue
			}
			x.leader = to
		}
		if x.leader != metadata.NoLeader && len(x.isr) > x.min {
			x.drop(id)
		}
	}
	return append(out, events(xs)...), nil
}

// following returns the image after the events.
func following(im *metadata.Image, evs []metadata.Event) (*metadata.Image, error) {
	if len(evs) == 0 {
		return im, nil
	}
	b := metadata.NewBatch(im)
	for i, ev := range evs {
		if err := b.Apply(im.Offset()+1+int64(i), ev); err != nil {
			return nil, err
		}
	}
	next, _ := b.Done()
	return next, nil
}
