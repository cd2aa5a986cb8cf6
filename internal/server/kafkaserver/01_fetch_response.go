package kafkaserver

import (
	"context"
	"encoding/binary"

	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
)

// fetchError returns the response to a request with an invalid fetch session.
func fetchError(r *request, err error) *buffer {
	flex := r.version >= fetchFlexible
	buf := getBuffer(64)
	b := appendResponseHeader(buf.b, r.corrID, flex)
	b = binary.BigEndian.AppendUint32(b, 0) // throttle time
	if r.version >= 7 {
		b = binary.BigEndian.AppendUint16(b, uint16(errorCode(err)))
		b = binary.BigEndian.AppendUint32(b, 0) // no session
	}
	b = appendCount(b, 0, flex)
	if flex {
		b = append(b, 0)
	}
	buf.b = finishFrame(b)
	return buf
}

// answerFetch sends the response. A small one is built in one buffer, with records read directly into it; a large one is streamed.
func (s *Server) answerFetch(r *request, f *fetcher, session *fetchSession) error {
	q := &f.query
	budget := min(int64(max(q.maxBytes, 0)), s.fetchMax)
	if most, limited := r.quotas(s).Burst(quota.Fetch); limited {
		budget = min(budget, int64(most)) // else the client would have to wait too long for its next request
	}
	if f.store.ready {
		budget = min(budget, mixedMax)
		f.limitStored()
	}
	planned, memory := f.plan(q, budget, session != nil && q.sessionEpoch != fetchEpochFull)
	f.streaming = !f.store.ready && s.streams(f, planned)
	if f.streaming {
		memory = streamBuffer
	}
	if !s.reserveFetch(r, f, planned) || !s.takeFetchMemory(r.ctx, memory) {
		// Over a quota, or no memory in time: send the response without records, so that the client retries.
		planned, memory, f.streaming = 0, 0, false
	}
	if f.streaming {
		heads := s.encodeFetch(r, f, session, int(budget), true, getBuffer(96*len(f.parts)+256))
		s.chargeFetch(r, f, heads.b)
		return s.streamFetch(r, f, heads)
	}
	buf := getBuffer(planned + 96*len(f.parts) + 256)
	buf.taken, buf.cost = s.fetchBudget, memory
	left := int(budget)
	if memory == 0 {
		left = 0
	}
	buf = s.encodeFetch(r, f, session, left, memory > 0, buf)
	s.chargeFetch(r, f, buf.b)
	s.stats.countFetch(r.conn, f.parts)
	f.release()
	r.conn.out.completeBlocking(r.slot, buf)
	return nil
}

// encodeFetch encodes a response into buf, without the records if it is streamed. left is the maximum number of record bytes; first allows
// the first batch to exceed it.
func (s *Server) encodeFetch(r *request, f *fetcher, session *fetchSession, left int, first bool, buf *buffer) *buffer {
	flex := r.version >= fetchFlexible
	b := appendResponseHeader(buf.b, r.corrID, flex)
	b = binary.BigEndian.AppendUint32(b, 0) // throttle time: see chargeFetch
	if r.version >= 7 {
		b = binary.BigEndian.AppendUint16(b, 0)
		var id int32
		if session != nil {
			id = session.id
		}
		b = binary.BigEndian.AppendUint32(b, uint32(id))
	}
	topics := 0
	for i := range f.parts {
		if f.parts[i].include && f.startsTopic(i) {
			topics++
		}
	}
	b = appendCount(b, topics, flex)
	records := 0 // bytes of records that are not in b
	leaders := map[int32]bool{}
	for i := range f.parts {
		p := &f.parts[i]
		if !p.include {
			continue
		}
		if f.startsTopic(i) {
			b = f.appendTopic(b, i, flex)
		}
		b = s.appendFetchPart(b, f, p, left, first, leaders)
		left -= p.sent
		f.sent += p.sent
		if f.streaming {
			records += p.sent
		}
		first = first && p.sent == 0
		if flex && f.endsTopic(i) {
			b = append(b, 0)
		}
	}
	if flex {
		b = s.appendFetchTags(b, r, leaders)
	}
	if session != nil {
		session.markSent(f.parts)
		f.idleAtEnd(s, r, session)
	}
	buf.b = finishFrame(b)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4+records))
	return buf
}

// plan selects the partitions to include, and returns the expected bytes of records and the memory to reserve.
func (f *fetcher) plan(q *fetchQuery, budget int64, incremental bool) (planned int, memory int64) {
	var bytes int64
	for i := range f.parts {
		p := &f.parts[i]
		n := min(p.available, int64(max(p.maxBytes, 0)), budget-bytes)
		if p.available > 0 && bytes == 0 {
			n = max(n, 1) // the first batch is sent whatever its size
		}
		n = max(n, 0)
		bytes += n
		p.include = !incremental || n > 0 || p.code != 0 || p.divergingEnd >= 0 || p.preferred != noReplica ||
			p.hw != p.knownHW || p.logStart != p.knownStart
	}
	if incremental && bytes > 0 {
		f.omitUnsure()
	}
	return int(bytes), bytes
}

// takeFetchMemory reserves n bytes for a request or response, waiting up to fetchMemoryWait. It reports whether it succeeded.
func (s *Server) takeFetchMemory(ctx context.Context, n int64) bool {
	if n == 0 || s.fetchBudget.try(n) {
		return true
	}
	s.shared.Clear()
	ctx, cancel := context.WithTimeout(ctx, fetchMemoryWait)
	defer cancel()
	return s.fetchBudget.take(ctx, n) == nil
}

// startsTopic reports whether part i is the first included part of its topic; endsTopic, whether it is the last.
func (f *fetcher) startsTopic(i int) bool {
	for k := i - 1; k >= 0; k-- {
		if f.parts[k].include {
			return !f.sameTopic(k, i)
		}
	}
	return true
}

func (f *fetcher) endsTopic(i int) bool {
	for k := i + 1; k < len(f.parts); k++ {
		if f.parts[k].include {
			return !f.sameTopic(i, k)
		}
	}
	return true
}

func (f *fetcher) sameTopic(i, k int) bool {
	return f.parts[i].name == f.parts[k].name && f.parts[i].id == f.parts[k].id
}

// appendTopic encodes the start of a topic, with the number of its partitions.
func (f *fetcher) appendTopic(b []byte, i int, flex bool) []byte {
	p := &f.parts[i]
	if f.query.version >= fetchTopicIDs {
		b = append(b, p.id[:]...)
	} else {
		b = appendString(b, p.name, flex)
	}
	n := 0
	for k := i; k < len(f.parts); k++ {
		if !f.parts[k].include {
			continue
		}
		if !f.sameTopic(i, k) {
			break
		}
		n++
	}
	return appendCount(b, n, flex)
}

// appendFetchPart encodes one partition, and reads its records into the response or, if it is streamed, measures them.
func (s *Server) appendFetchPart(b []byte, f *fetcher, p *fetchPart, left int, first bool, leaders map[int32]bool) []byte {
	p.sent = 0
	if maxBytes := min(left, int(max(p.maxBytes, 0))); p.stored && p.available > 0 {
		b = f.appendStored(b, p, maxBytes, first)
	} else {
		b = s.appendLocal(b, f, p, maxBytes, first)
	}
	if f.query.version >= fetchFlexible {
		b = s.appendFetchPartTags(b, p, f.query.version, leaders)
	}
	return b
}

// appendLocal encodes the head of a partition and the records that are on disk.
func (s *Server) appendLocal(b []byte, f *fetcher, p *fetchPart, maxBytes int, first bool) []byte {
	q := &f.query
	flex := q.version >= fetchFlexible
	begin := len(b)
	if p.available > 0 && p.replica != nil {
		p.records = p.replica.Log().Snapshot()
		if q.committed {
			p.findAborted(s, maxBytes, first)
		}
	}
	b = p.appendHead(b, q)
	if p.available == 0 || maxBytes == 0 && !first {
		b = appendBytesLength(b, 0, flex)
	} else {
		var err error
		if f.streaming {
			b, err = s.measureRecords(b, p, q, maxBytes, first)
		} else {
			b, err = s.appendRecords(b, p, q, maxBytes, first)
		}
		if err != nil {
			p.failRead(s, err)
			b = p.appendHead(b[:begin], q)
			b = appendBytesLength(b, 0, flex)
		}
	}
	return b
}

// findAborted finds the aborted transactions in the records that are to be sent, and limits the read to exactly these records (T12).
func (p *fetchPart) findAborted(s *Server, maxBytes int, first bool) {
	e, err := p.records.Extent(p.offset, p.stable, maxBytes, first)
	if err == nil && e.Bytes > 0 {
		p.stop = e.End
		p.aborted, err = p.records.Aborted(p.offset, e.End)
	}
	if err != nil {
		s.logReadError(p, err)
		p.failRead(s, err)
	}
}

// appendHead encodes the fields before a partition's records.
func (p *fetchPart) appendHead(b []byte, q *fetchQuery) []byte {
	be := binary.BigEndian
	b = be.AppendUint32(b, uint32(p.index))
	b = be.AppendUint16(b, uint16(p.code))
	b = be.AppendUint64(b, uint64(p.hw))
	b = be.AppendUint64(b, uint64(p.stable))
	if q.version >= 5 {
		b = be.AppendUint64(b, uint64(p.logStart))
	}
	// Aborted transactions: a list for read_committed, otherwise null.
	switch flex := q.version >= fetchFlexible; {
	case q.committed:
		b = appendCount(b, len(p.aborted), flex)
		for _, t := range p.aborted {
			b = be.AppendUint64(b, uint64(t.ProducerID))
			b = be.AppendUint64(b, uint64(t.FirstOffset))
			if flex {
				b = append(b, 0)
			}
		}
	case flex:
		b = append(b, 0)
	default:
		b = be.AppendUint32(b, 0xffffffff)
	}
	if q.version >= fetchFollowers {
		b = be.AppendUint32(b, uint32(p.preferred))
	}
	return b
}

// appendRecords appends the length of the records and the records. The size of a compact length varies, so it reserves space for the
// expected length and moves the records if the actual one differs.
func (s *Server) appendRecords(b []byte, p *fetchPart, q *fetchQuery, maxBytes int, first bool) ([]byte, error) {
	flex := q.version >= fetchFlexible
	at := len(b)
	b = appendBytesLength(b, int(min(p.available, int64(maxBytes))), flex)
	place := len(b) - at
	b, err := s.readPart(b, p, q, maxBytes, first)
	if err != nil {
		return b, err
	}
	p.sent, p.sentRecords = len(b)-at-place, recordbatch.CountRecords(b[at+place:])
	var length [5]byte
	l := appendBytesLength(length[:0], p.sent, flex)
	if len(l) > place {
		b = append(b, length[:len(l)-place]...) // extend b; the content is overwritten
	}
	if len(l) != place {
		copy(b[at+len(l):], b[at+place:at+place+p.sent])
		b = b[:at+len(l)+p.sent]
	}
	copy(b[at:], l)
	return b, nil
}

func appendBytesLength(b []byte, n int, flex bool) []byte {
	if flex {
		return appendUvarint(b, uint32(n+1))
	}
	return binary.BigEndian.AppendUint32(b, uint32(n))
}

// appendFetchPartTags encodes a partition's tagged fields: the diverging epoch and the current leader.
func (s *Server) appendFetchPartTags(b []byte, p *fetchPart, version int16, leaders map[int32]bool) []byte {
	be := binary.BigEndian
	var leader, epoch int32
	moved := version >= fetchLeaders && (p.code == kerr.NotLeaderForPartition.Code || p.code == kerr.FencedLeaderEpoch.Code)
	if moved {
		leader, epoch, moved = s.currentLeader(p.id, p.index)
	}
	n := byte(0)
	if p.divergingEnd >= 0 {
		n++
	}
	if moved {
		n++
	}
	b = append(b, n)
	if p.divergingEnd >= 0 {
		b = append(b, 0, 13) // tag, size
		b = be.AppendUint32(b, uint32(p.divergingEpoch))
		b = be.AppendUint64(b, uint64(p.divergingEnd))
		b = append(b, 0)
	}
	if moved {
		leaders[leader] = true
		b = append(b, 1, 9)
		b = be.AppendUint32(b, uint32(leader))
		b = be.AppendUint32(b, uint32(epoch))
		b = append(b, 0)
	}
	return b
}

// appendFetchTags encodes the response's tagged fields: the addresses of the leaders that it names (KIP-951).
func (s *Server) appendFetchTags(b []byte, r *request, leaders map[int32]bool) []byte {
	var nodes []byte
	n := 0
	for id := range leaders {
		e, ok := s.nodeEndpoint(id, r.listener())
		if !ok {
			continue
		}
		n++
		nodes = binary.BigEndian.AppendUint32(nodes, uint32(e.id))
		nodes = appendString(nodes, e.host, true)
		nodes = binary.BigEndian.AppendUint32(nodes, uint32(e.port))
		if e.rack == nil {
			nodes = append(nodes, 0)
		} else {
			nodes = appendString(nodes, *e.rack, true)
		}
		nodes = append(nodes, 0)
	}
	if n == 0 || r.version < fetchLeaders {
		return append(b, 0)
	}
	count := appendUvarint(nil, uint32(n+1))
	b = append(b, 1, 0) // one tagged field, number 0
	b = appendUvarint(b, uint32(len(count)+len(nodes)))
	return append(append(b, count...), nodes...)
}
