package kafkaserver

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// A large fetch response is not built in memory. Its exact size is computed from the indexes, and the heads of its partitions are encoded.
// Then the connection's goroutine sends it in pieces from one buffer. So the client can process the first piece while the next one is read,
// and the reused memory stays in the CPU caches. All of it is read from a snapshot, so the bytes match the measured size even if batches have
// moved to another file or were compacted (K8). If they do not match, the connection is closed and no wrong data is sent.
const (
	// streamAbove is the number of record bytes above which a response is streamed.
	streamAbove = 1<<20 - 64<<10
	// streamBuffer is the size of a piece. A larger batch is a piece of its own.
	streamBuffer = 1 << 20
	// streamLead is left free before the first batch in a buffer, so that reads from the WAL do not need a second copy.
	streamLead = 128
	// maxSuspects bounds the number of partitions that are excluded from streaming.
	maxSuspects = 1024
	// suspectFor is how long a partition is excluded from streaming after corruption was found in the middle of a response. During this
	// time clients get the records before the corruption, and then the error.
	suspectFor = 10 * time.Minute
)

var (
	// errStreamBroken closes a connection in the middle of a response.
	errStreamBroken   = errors.New("kafkaserver: cannot read the records of a partly sent response")
	errRecordsChanged = errors.New("the records changed after their size was computed")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// suspects are the partitions that are temporarily excluded from streaming.
type suspects struct {
	mu    sync.Mutex // guards until
	until map[partition.ID]time.Time
}

func (s *suspects) add(id partition.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil || len(s.until) >= maxSuspects {
		s.until = map[partition.ID]time.Time{}
	}
	s.until[id] = time.Now().Add(suspectFor)
}

func (s *suspects) has(id partition.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	until, ok := s.until[id]
	if ok && time.Now().After(until) {
		delete(s.until, id)
		ok = false
	}
	return ok
}

// streams reports whether a response with planned bytes of records is streamed.
func (s *Server) streams(f *fetcher, planned int) bool {
	if planned <= streamAbove {
		return false
	}
	for i := range f.parts {
		if p := &f.parts[i]; p.available > 0 && (p.replica == nil || s.suspects.has(p.replica.ID())) {
			return false
		}
	}
	return true
}

// measureRecords appends the length of a partition's records, and stores their extent and their position in the response.
func (s *Server) measureRecords(b []byte, p *fetchPart, q *fetchQuery, maxBytes int, first bool) ([]byte, error) {
	e, err := p.records.Extent(p.offset, p.limit(q), maxBytes, first)
	if err != nil {
		s.logReadError(p, err)
		return b, err
	}
	b = appendBytesLength(b, int(e.Bytes), q.version >= fetchFlexible)
	p.extent, p.recordsAt, p.sent = e, len(b), int(e.Bytes)
	return b, nil
}

// stream is a response being sent: heads with the records between them. It releases its buffer when other requests need the memory and the
// client does not read. Once the socket is writable again, it refills a buffer from the log.
type stream struct {
	s     *Server
	c     *conn
	parts []fetchPart
	heads []byte
	pos   streamPosition

	// The current piece is the content of buf, followed by shared.
	buf    *buffer    // nil while the client does not read
	shared []byte     // records in run
	run    *sharedRun // nil if there are none
}

// streamPosition is a position in a streamed response.
type streamPosition struct {
	part    int   // the partition whose records are next
	heads   int   // bytes of the heads copied so far
	at      int64 // offset of the next batch, if begun
	left    int64 // remaining bytes of the partition's records, if begun
	records int64 // number of those copied so far, if begun
	begun   bool  // some of the partition's records have been copied
}

// advance moves the position past records of the current partition.
func (pos *streamPosition) advance(s recordbatch.Span) {
	pos.at, pos.left, pos.records = s.Next, pos.left-int64(len(s.Bytes)), pos.records+s.Records
}

// streamFetch sends a response whose heads are encoded. It takes ownership of heads and of streamBuffer bytes reserved from the budget. It
// completes the slot.
func (s *Server) streamFetch(r *request, f *fetcher, heads *buffer) error {
	defer heads.release()
	c := r.conn
	t := stream{s: s, c: c, parts: f.parts, heads: heads.b}
	t.use(streamBuffer)
	defer t.drop()
	if !c.out.becomeWriter(r.slot) {
		return errPeerGone
	}
	err := t.send()
	if err != nil {
		c.out.fail(err)
		return err
	}
	s.stats.countFetch(c, f.parts)
	c.out.yield(r.slot)
	return nil
}

// send sends the response, one piece at a time.
func (t *stream) send() error {
	var again resent
	for {
		begin := t.pos
		t.empty()
		if err := t.fill(); err != nil {
			return err
		}
		own := t.buf.b[streamLead:]
		size := len(own) + len(t.shared)
		if size == 0 && again.left == 0 {
			return nil
		}
		sent := again.skip(own) + again.skip(t.shared)
		if size == 0 || again.differs() {
			return fmt.Errorf("%w: %w", errStreamBroken, errRecordsChanged)
		}
		t.c.lastActive.Store(t.s.now.Load())
		sent, err := t.c.out.send(own, t.shared, sent)
		if err == errInterrupted {
			again = newResent(own, t.shared, sent)
			t.pos, err = begin, t.pause()
		}
		if err != nil {
			return err
		}
	}
}

// pause releases the stream's memory until the client reads again.
func (t *stream) pause() error {
	size := cap(t.buf.b)
	t.drop()
	if err := t.c.out.awaitRoom(); err != nil {
		return err
	}
	return t.room(size)
}

// resent is the part of a piece that was sent before a pause. It is read again afterwards, perhaps in other pieces, and must be unchanged;
// otherwise the client would get a batch spliced from two different ones.
type resent struct {
	left      int    // bytes that have not been read again
	sent, got uint32 // checksums of the part, and of what has been read again
}

// newResent returns the first n bytes of a piece that consists of a and b.
func newResent(a, b []byte, n int) resent {
	a = a[:min(n, len(a))]
	return resent{left: n, sent: crc32.Update(crc32.Checksum(a, castagnoli), castagnoli, b[:n-len(a)])}
}

// skip returns how many of the next bytes b have already been sent.
func (r *resent) skip(b []byte) int {
	n := min(r.left, len(b))
	r.left, r.got = r.left-n, crc32.Update(r.got, castagnoli, b[:n])
	return n
}

// differs reports whether all of the part has been read again, and has changed.
func (r *resent) differs() bool { return r.left == 0 && r.got != r.sent }

// fill builds the next piece from the current position, until the buffer is full, shared records follow, or the response is complete.
func (t *stream) fill() error {
	for ; t.pos.part < len(t.parts); t.pos.part++ {
		p := &t.parts[t.pos.part]
		if !p.include || p.sent == 0 {
			continue
		}
		if !t.copyHeads(p.recordsAt) {
			return nil
		}
		if full, err := t.copyRecords(p); full || err != nil {
			return err
		}
	}
	t.copyHeads(len(t.heads))
	return nil
}

// copyHeads copies the heads up to position to into the buffer. It returns false if the buffer is full.
func (t *stream) copyHeads(to int) bool {
	free := t.buf.b[len(t.buf.b):cap(t.buf.b)]
	n := copy(free, t.heads[t.pos.heads:max(to, t.pos.heads)])
	t.buf.b = t.buf.b[:len(t.buf.b)+n]
	t.pos.heads += n
	return t.pos.heads >= to
}

// copyRecords copies exactly the measured records of a partition into the buffer, or as many of them as fit.
func (t *stream) copyRecords(p *fetchPart) (full bool, err error) {
	pos := &t.pos
	if !pos.begun {
		pos.begun, pos.at, pos.left, pos.records = true, p.offset, p.extent.Bytes, 0
	}
	for pos.left > 0 {
		edition := p.records.Edition()
		if t.share(p, edition) {
			return true, nil
		}
		read, err := t.read(p)
		switch {
		case err != nil:
			return false, t.broken(p, pos.at, err)
		case len(read.Bytes) > 0:
			t.offer(edition, read)
			pos.advance(read)
		case len(t.buf.b) > streamLead:
			return true, nil
		default:
			if err := t.growBuffer(p); err != nil {
				return false, err
			}
		}
	}
	if pos.at > p.extent.End {
		return false, t.broken(p, pos.at, errRecordsChanged)
	}
	pos.begun, p.sentRecords = false, pos.records
	return false, nil
}

// read appends the next records of a partition to the buffer, as far as they fit, and returns them.
func (t *stream) read(p *fetchPart) (recordbatch.Span, error) {
	have := len(t.buf.b)
	out, err := p.records.Read(t.buf.b, t.pos.at, p.extent.End, int(min(t.pos.left, int64(cap(t.buf.b)-have))), false)
	if err != nil {
		return recordbatch.Span{}, err
	}
	if cap(out) == cap(t.buf.b) {
		t.buf.b = out
	} else { // the read temporarily needed more room
		t.buf.b = append(t.buf.b, out[have:]...)
	}
	read := recordbatch.Select(t.buf.b[have:], t.pos.at, p.extent.End, int(t.pos.left))
	if len(read.Bytes) != len(t.buf.b)-have {
		return read, errRecordsChanged
	}
	return read, nil
}

// growBuffer replaces the buffer by one that fits the next batch, which does not fit into an empty buffer.
func (t *stream) growBuffer(p *fetchPart) error {
	next, err := p.records.Extent(t.pos.at, p.extent.End, 1, true)
	if err == nil && (next.Bytes == 0 || next.Bytes > t.pos.left || next.Bytes <= int64(cap(t.buf.b)-streamLead)) {
		err = errRecordsChanged
	}
	if err != nil {
		return t.broken(p, t.pos.at, err)
	}
	t.drop()
	return t.room(int(next.Bytes) + streamLead)
}

// room allocates a buffer of n bytes. The stream holds none at this point, so no stream holds memory while it waits for more.
func (t *stream) room(n int) error {
	if class := bufferClassOf(n); class >= 0 {
		n = smallestBuffer << class
	}
	if !t.s.takeFetchMemory(t.c.ctx, int64(n)) {
		return errNoMemory
	}
	t.use(n)
	return nil
}

// use sets up a buffer of n bytes, which the caller has reserved from the budget.
func (t *stream) use(n int) {
	t.buf = getBuffer(n)
	t.buf.taken, t.buf.cost = t.s.fetchBudget, int64(n)
	t.buf.b = t.buf.b[:streamLead]
	t.c.lent.Store(int64(n))
}

// empty discards the current piece.
func (t *stream) empty() {
	t.run.Release()
	t.buf.b, t.run, t.shared = t.buf.b[:streamLead], nil, nil
}

// drop releases the buffer and the shared records.
func (t *stream) drop() {
	t.c.lent.Store(0)
	t.run.Release()
	t.buf.release()
	t.buf, t.run, t.shared = nil, nil, nil
}

// broken returns the error for a response that cannot be completed, and excludes the partition from streaming.
func (t *stream) broken(p *fetchPart, at int64, err error) error {
	if !errors.Is(err, partition.ErrOutOfRange) {
		t.s.suspects.add(p.replica.ID())
	}
	t.s.logReadError(p, err)
	return fmt.Errorf("%w: %s-%d at %d: %w", errStreamBroken, p.replica.Topic(), p.index, at, err)
}
