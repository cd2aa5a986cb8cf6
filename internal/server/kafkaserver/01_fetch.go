package kafkaserver

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	add(&api{key: kmsg.Fetch, min: 4, max: 18, raw: (*Server).fetch})
}

const (
	fetchFlexible     = 12
	fetchLeaders      = 16 // first version whose response names the current leader (KIP-951)
	fetchMemoryWait   = 10 * time.Second
	isolationCommited = 1
	tagReplicaState   = 1
)

// fetchQuery is a parsed Fetch request.
type fetchQuery struct {
	version      int16
	replicaID    int32
	maxWaitMs    int32
	minBytes     int32
	maxBytes     int32
	committed    bool
	sessionID    int32
	sessionEpoch int32
	rack         string // the client's rack; "" for none
	listener     string // that the client uses
	client       string // the client ID
	conn         uint64 // number of the connection
	wants        []fetchWant
	forgotten    []partKey
}

// fetchPart is one partition of a fetch in progress.
type fetchPart struct {
	fetchWant
	session             *sessionPart
	knownHW, knownStart int64 // values last sent in the session

	replica *replica.Replica
	state   *metadata.Partition // from the image in which replica was found; nil: no such partition
	follows bool                // replica is a follower that may serve the client
	meta    bool                // the metadata log
	unknown bool                // no such partition, or the client may not read it; does not end a wait
	held    bool                // the response waits for the confirmation that this node leads; err is returned if there is none
	audited bool                // the client may read it only because denials are merely logged
	unsure  bool                // there are no records to serve, and the end is not known (H11); does not end a wait
	stored  bool                // the offset is only in the store; an error does not end a wait, or clients would spin during an outage

	err                  error
	code                 int16
	hw, stable, logStart int64
	divergingEpoch       int32
	divergingEnd         int64                          // -1: not diverging
	preferred            int32                          // replica from which the client should read; noReplica: this one
	available            int64                          // bytes that can be read, up to the client's limit
	aborted              []partition.AbortedTransaction // for read_committed: those in the records that are sent,
	stop                 int64                          // and the end of these records; 0 before they are known
	lookedEpoch          int32                          // leader epoch of the last successful look; -1: none
	include              bool
	sent                 int                // bytes of records in the response
	sentRecords          int64              // their number
	records              partition.Snapshot // from which the response is read (K8)
	extent               partition.Extent   // of a streamed response: the partition's records,
	recordsAt            int                // and their position in the encoded heads
}

// fetcher holds the state of a connection's current fetch. The connection's goroutine reuses it for each fetch.
type fetcher struct {
	query     fetchQuery
	parts     []fetchPart
	replicas  []*replica.Replica
	waiter    *replica.FetchWaiter
	timer     *time.Timer
	streaming bool
	since     time.Time       // when the request arrived, or the last time that it was woken while it waited for records
	sent      int             // bytes of records in the response
	reserved  float64         // those that reserveFetch has counted
	named     map[partKey]int // for dropRepeated; empty between fetches
	held      bool            // the response of a partition is held, see fetchPart
	hasIdle   bool            // the session has idle partitions besides parts
	sessionID int32           // of the last session that was to wake waiter; 0 for none
	store     storedReads
	unwatch   context.CancelFunc // stops watching the metadata log; nil if it is not watched
}

// fetch serves a Fetch request. It waits until MinBytes are available or the client's maximum wait time has passed.
func (s *Server) fetch(r *request, body []byte) error {
	c := r.conn
	f := &c.fetcher
	q := &f.query
	q.listener = r.listener()
	if !q.parse(r.version, body) {
		return wire.ErrBody
	}
	q.client = r.clientName()
	q.conn = c.number
	f.since, f.sent = time.Now(), 0
	session, err := s.sessions.begin(q)
	if err != nil {
		s.stats.errors.count(c, r.key, errorCode(err))
		c.out.completeBlocking(r.slot, fetchError(r, err))
		return nil
	}
	f.parts = f.parts[:0]
	f.hasIdle = false
	if session != nil {
		f.loadSession(s, r, session)
	} else {
		f.dropRepeated()
		for i := range q.wants {
			f.parts = append(f.parts, fetchPart{fetchWant: q.wants[i]})
		}
	}
	c.dropIfEmpty() // the body has been parsed: do not hold a read buffer while waiting
	c.serving.Store(true)
	s.awaitFetch(r, f, session)
	c.serving.Store(false)
	c.lastActive.Store(s.now.Load())
	if c.ctx.Err() != nil && s.ctx.Err() == nil {
		return errPeerGone
	}
	defer f.release()
	err = s.answerFetch(r, f, session)
	if f.sent > 0 {
		s.latencies.fetch.observe(time.Since(f.since))
	}
	return err
}

// parse reads the request. It returns false if the body is malformed, which wire.WalkRequest has already ruled out.
func (q *fetchQuery) parse(version int16, body []byte) bool {
	r := wire.NewBodyReader(body, version >= fetchFlexible)
	*q = fetchQuery{version: version, replicaID: -1, rack: q.rack, listener: q.listener, sessionEpoch: fetchEpochFinal, wants: q.wants[:0], forgotten: q.forgotten[:0]}
	if version <= 14 {
		q.replicaID = r.Int32()
	}
	q.maxWaitMs, q.minBytes, q.maxBytes = r.Int32(), r.Int32(), r.Int32()
	if b := r.Take(1); len(b) == 1 {
		q.committed = b[0] == isolationCommited
	}
	if version >= 7 {
		q.sessionID, q.sessionEpoch = r.Int32(), r.Int32()
	}
	for range r.Count() {
		k := readTopicKey(&r, version)
		for range r.Count() {
			q.wants = append(q.wants, readFetchWant(&r, version, k))
			if r.Bad() {
				return false
			}
		}
		r.Tags()
	}
	if version >= 7 {
		for range r.Count() {
			k := readTopicKey(&r, version)
			for range r.Count() {
				k.index = r.Int32()
				q.forgotten = append(q.forgotten, k)
				if r.Bad() {
					return false
				}
			}
			r.Tags()
		}
	}
	q.setRack(nil)
	if version >= fetchFollowers {
		q.setRack(r.String())
	}
	if version >= 15 {
		q.replicaID = readReplicaState(&r)
	} else {
		r.Tags()
	}
	return !r.Bad()
}

// dropRepeated removes repeated partitions. As in Kafka, the last entry is used, at the position of the first.
func (f *fetcher) dropRepeated() {
	wants := f.query.wants
	if len(wants) <= fewItems && !repeatsWant(wants) {
		return
	}
	if f.named == nil {
		f.named = make(map[partKey]int, len(wants))
	}
	kept := wants[:0]
	for _, w := range wants {
		if at, again := f.named[w.partKey]; again {
			kept[at] = w
			continue
		}
		f.named[w.partKey] = len(kept)
		kept = append(kept, w)
	}
	f.query.wants = kept
	clear(f.named)
}

// repeatsWant reports whether a partition occurs more than once. It compares all pairs, so use it only for few partitions.
func repeatsWant(wants []fetchWant) bool {
	for i := range wants {
		for k := range i {
			if wants[i].index == wants[k].index && wants[i].partKey == wants[k].partKey {
				return true
			}
		}
	}
	return false
}

// setRack sets the client's rack. It allocates only if the rack differs from that of the last request.
func (q *fetchQuery) setRack(rack []byte) {
	if q.rack != string(rack) {
		q.rack = string(rack)
	}
}

// readTopicKey reads a topic name or ID.
func readTopicKey(r *wire.BodyReader, version int16) (k partKey) {
	if version >= fetchTopicIDs {
		copy(k.id[:], r.Take(len(k.id)))
	} else {
		k.name = string(r.String())
	}
	return k
}

// readFetchWant reads one partition.
func readFetchWant(r *wire.BodyReader, version int16, k partKey) fetchWant {
	w := fetchWant{partKey: k, currentEpoch: -1, lastEpoch: -1}
	w.index = r.Int32()
	if version >= 9 {
		w.currentEpoch = r.Int32()
	}
	w.offset = r.Int64()
	if version >= 12 {
		w.lastEpoch = r.Int32()
	}
	if version >= 5 {
		r.Int64() // log start offset, set only by followers
	}
	w.maxBytes = r.Int32()
	r.Tags()
	return w
}

// readReplicaState reads the tagged fields at the end of the request and returns the replica ID in them, or -1 if there is none.
func readReplicaState(r *wire.BodyReader) int32 {
	id := int32(-1)
	for range r.Uvarint() {
		tag, size := r.Uvarint(), r.Uvarint()
		value := r.Take(int(size))
		if r.Bad() {
			return -1
		}
		if tag == tagReplicaState && len(value) >= 4 {
			id = int32(binary.BigEndian.Uint32(value))
		}
	}
	return id
}

// awaitFetch checks the partitions until the response is due. session is nil for none.
func (s *Server) awaitFetch(r *request, f *fetcher, session *fetchSession) {
	q := &f.query
	im := s.image()
	s.resolveFetch(im, r, f)
	began := f.since
	deadline := began.Add(time.Duration(q.maxWaitMs) * time.Millisecond)
	watching := false
	for {
		if f.look(s, q) || q.maxWaitMs <= 0 && !f.store.awaits || r.ctx.Err() != nil {
			break
		}
		if !watching {
			watching = true
			f.watch(s, r.ctx)
			continue // check again: data may have arrived before the watch started
		}
		until := deadline
		if least := began.Add(storeWait); f.store.awaits && least.After(until) {
			until = least
		}
		over := false
		if f.held && time.Until(deadline) > confirmPoll && time.Since(began) < confirmWait {
			f.sleep(r.ctx, confirmPoll)
		} else {
			over = f.held || !f.sleepForRecords(r.ctx, until)
		}
		if f.sessionWoken(s, r, session) || (!over && s.image() != im) {
			f.stopWatching() // there may be other replicas now
			if f.hasIdle {
				f.reloadSession(s, r, session) // after stopWatching, which discards a wake-up
			}
			im = s.image()
			s.resolveFetch(im, r, f)
			f.watch(s, r.ctx)
		}
		if over {
			f.look(s, q)
			break
		}
	}
	if watching {
		f.stopWatching()
	}
}

// sleepForRecords waits until the state of a partition changes. That time does not count as latency. It returns false at the deadline.
func (f *fetcher) sleepForRecords(ctx context.Context, deadline time.Time) bool {
	woken := f.sleep(ctx, time.Until(deadline))
	f.since = time.Now()
	return woken
}

// resolveFetch finds the replica of each partition in an image.
func (s *Server) resolveFetch(im *metadata.Image, r *request, f *fetcher) {
	x := r.access(s.guard)
	for i := range f.parts {
		s.resolvePart(im, r, x, &f.parts[i])
	}
}

// resolvePart finds the replica of one partition.
func (s *Server) resolvePart(im *metadata.Image, r *request, x *access, p *fetchPart) {
	p.lookedEpoch = -1
	p.replica, p.state, p.err = nil, nil, nil
	p.meta, p.unknown, p.unsure, p.stored, p.audited = false, false, false, false, false
	if x != nil {
		x.im = im
		p.err = x.refuseFetch(p)
		if p.err != nil {
			p.unknown = true
			return
		}
		p.audited = x.auditsFetch(p)
	}
	if p.name == metadata.MetadataTopic || p.id == metadata.MetadataTopicID {
		p.meta = p.index == 0
		if !p.meta {
			p.unknown, p.err = true, kerr.UnknownTopicOrPartition
		}
		return
	}
	var t *metadata.Topic
	unknown := kerr.UnknownTopicOrPartition
	if r.version >= fetchTopicIDs {
		t = im.ClientTopicByID(p.id)
		unknown = kerr.UnknownTopicID
	} else {
		t = r.conn.topics.byNameString(im, p.name)
	}
	switch {
	case t == nil:
		p.unknown, p.err = true, unknown
	case t.Partition(p.index) == nil:
		p.unknown, p.err = true, kerr.UnknownTopicOrPartition
	default:
		p.state = t.Partition(p.index)
		p.replica = s.deps.Replicas.Get(t.ID, p.index)
		if p.replica == nil {
			p.err = replica.ErrNotLeader
		}
	}
}

// look updates the state of all partitions and reports whether the response is due: there are enough bytes, the client must be notified
// immediately, or there is nothing to wait for.
func (f *fetcher) look(s *Server, q *fetchQuery) bool {
	f.held, f.store.ready = false, false
	var total int64
	due := !f.hasIdle // there is nothing to wait for without partitions, or if all are unknown
	failed, stored := false, false
	for i := range f.parts {
		p := &f.parts[i]
		if p.unknown {
			p.settle(-1, -1, p.err)
			continue
		}
		due = false
		if p.look(s, q); p.stored {
			stored = true
			f.poll(s, p)
		}
		f.held = f.held || p.held
		if p.err != nil && !p.held && !p.unsure && !p.stored || p.divergingEnd >= 0 || p.preferred != noReplica {
			failed = true
		}
		total += min(p.available, int64(max(p.maxBytes, 0)))
	}
	if stored {
		f.store.start()
	}
	f.store.awaits = stored && total == 0
	return due || failed || f.store.ready || total >= int64(q.minBytes) && !f.store.awaits
}

// look updates the state of one partition.
func (p *fetchPart) look(s *Server, q *fetchQuery) {
	p.held, p.unsure, p.stored = false, false, false
	if p.meta {
		s.lookMetadataLog(p)
		return
	}
	if p.replica == nil {
		p.settle(-1, -1, p.err)
		return
	}
	if q.replicaID >= 0 {
		// Brokers replicate over a separate port; no replica uses this API.
		p.settle(-1, -1, replica.ErrNotLeader)
		return
	}
	if err := p.checkRole(s, q); err != nil {
		p.settle(-1, -1, err)
		return
	}
	if p.state.Restoring() { // S17: its start may still move, and a cancelled restore takes its records back
		p.settle(-1, -1, endUnknown(q.version))
		p.unsure, p.lookedEpoch = true, -1
		return
	}
	log := p.replica.Log()
	knowsEnd := p.knowsEnd() // before the high watermark is read, which may advance meanwhile
	hw, local, leaderEpoch := log.HighWatermark(), log.Start(), p.replica.LeaderEpoch()
	start := p.replica.LogStart() // after the local start: the head that lets records leave the disk is visible first
	if p.offset < local && p.belowDisk(s, q, hw, start) {
		return
	}
	if p.lookedEpoch >= 0 && p.lookedEpoch == leaderEpoch && p.hw == hw && p.logStart == start {
		return // unchanged: keeps a wake-up for another partition cheap
	}
	p.lookedEpoch = -1
	if !p.follows && knowsEnd {
		if id := s.preferredReplica(p, q, hw, start); id != noReplica {
			p.settle(hw, start, nil)
			p.preferred = id
			return
		}
	}
	diverged, err := p.checkPosition(log, hw, start)
	if (diverged || err != nil) && !p.follows && !s.stillLeads(p.replica, leaderEpoch) {
		p.settle(-1, -1, replica.ErrNotLeader)
		p.held = true
		return
	}
	if err != nil {
		p.settle(-1, -1, err)
	}
	if diverged || err != nil {
		return
	}
	p.settle(hw, start, nil)
	p.stable = p.replica.LastStableOffset()
	p.lookedEpoch = leaderEpoch
	if limit := p.limit(q); p.offset < limit {
		p.available = log.SizeUpTo(p.offset, limit, int64(max(p.maxBytes, 1)))
	} else if !knowsEnd {
		p.settle(-1, -1, endUnknown(q.version))
		p.unsure, p.lookedEpoch = true, -1
	}
}

// limit returns the offset up to which the client may read.
func (p *fetchPart) limit(q *fetchQuery) int64 {
	switch {
	case !q.committed:
		return p.hw
	case p.stop > 0:
		return p.stop
	}
	return p.stable
}

// settle sets the partition's fields in the response.
func (p *fetchPart) settle(hw, logStart int64, err error) {
	p.hw, p.stable, p.logStart, p.err, p.code = hw, hw, logStart, err, errorCode(err)
	p.divergingEnd, p.available, p.preferred, p.aborted, p.stop = -1, 0, noReplica, nil, 0
}

// watch starts watching all partitions for changes.
func (f *fetcher) watch(s *Server, ctx context.Context) {
	if f.waiter == nil {
		f.waiter = replica.NewFetchWaiter()
	}
	f.replicas = f.replicas[:0]
	for i := range f.parts {
		f.replicas = append(f.replicas, f.parts[i].replica)
		if p := &f.parts[i]; p.meta && f.unwatch == nil {
			ctx, f.unwatch = context.WithCancel(ctx)
			go s.watchMetadataLog(ctx, p.offset, f.waiter.C)
		}
	}
	f.waiter.Watch(f.replicas)
}

// stopWatching stops what watch has started.
func (f *fetcher) stopWatching() {
	if f.unwatch != nil {
		f.unwatch()
		f.unwatch = nil
	}
	f.waiter.Stop()
}

// sleep waits for a change of a watched partition. It returns false after d or when ctx is done.
func (f *fetcher) sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return false
	}
	if f.timer == nil {
		f.timer = time.NewTimer(d)
	} else {
		f.timer.Reset(d)
	}
	defer f.timer.Stop()
	select {
	case <-f.waiter.C:
		return true
	case <-f.timer.C:
		return false
	case <-ctx.Done():
		return false
	}
}

// release drops references that should not be kept alive while the connection is idle.
func (f *fetcher) release() {
	for i := range f.parts {
		f.parts[i].records.Release()
	}
	clear(f.parts)
	clear(f.replicas)
	f.parts, f.replicas = f.parts[:0], f.replicas[:0]
	if cap(f.parts) > 1024 {
		f.parts, f.replicas, f.query.wants, f.query.forgotten, f.named = nil, nil, nil, nil, nil
	}
}

// readPart appends a partition's batches to b.
func (s *Server) readPart(b []byte, p *fetchPart, q *fetchQuery, maxBytes int, first bool) ([]byte, error) {
	if p.meta {
		return s.readMetadataLog(b, p.offset, maxBytes, first)
	}
	out, err := p.records.Read(b, p.offset, p.limit(q), maxBytes, first)
	s.logReadError(p, err)
	return out, err
}

// logReadError logs a failed read of a partition's records. It does not log ErrOutOfRange: the records were deleted.
func (s *Server) logReadError(p *fetchPart, err error) {
	if err != nil && p.replica != nil {
		p.replica.ReportCorrupt(p.offset, err)
	}
	if err != nil && !errors.Is(err, partition.ErrOutOfRange) && s.readErrors.allow(s.now.Load()) {
		s.log.Error("fetch failed", "topic", p.replica.Topic(), "partition", p.index, "offset", p.offset, "error", err)
	}
}
