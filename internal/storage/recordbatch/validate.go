package recordbatch

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Limits configures the checks of Validate.
type Limits struct {
	// MaxBytes is the maximum size of the batch before decompression; 0 means no limit.
	MaxBytes int
	// Internal skips the checks that only apply to batches from clients: base offset 0 and no control batch.
	Internal bool

	// Deep checks each record: count, lengths, offset deltas and timestamps. This allocates nothing for uncompressed batches.
	Deep bool
	// DeepCompressed decompresses compressed batches for the deep check, as Kafka does. Otherwise only their header is checked.
	DeepCompressed bool
	// MaxDecompressed is the maximum size after decompression; 0 means DefaultMaxDecompressed.
	MaxDecompressed int
	// RequireKey rejects records without a key, for compacted topics. It requires Deep.
	RequireKey bool

	// CheckTimestamps rejects records more than BeforeMaxMs older or more than AfterMaxMs newer than NowMs, but accepts timestamps of -1.
	// It is for topics with CreateTime. Without a deep check the base and max timestamps of the batch are checked.
	CheckTimestamps bool
	NowMs           int64
	BeforeMaxMs     int64
	AfterMaxMs      int64
}

// DefaultMaxDecompressed is the default of Limits.MaxDecompressed.
const DefaultMaxDecompressed = 128 << 20

// Info is the result of Validate.
type Info struct {
	Header
	// MaxRecordTimestamp is the largest timestamp of a record if Walked is set, else the max timestamp in the header. Kafka corrects the
	// header to it; see SetTimestamps.
	MaxRecordTimestamp int64
	// Walked is set if each record was checked.
	Walked bool
}

// Validate checks that b starts with exactly one batch that may be appended. The order of the checks is Kafka's, so that a batch with two
// errors gets the same response. Trailing bytes that are not a complete batch are accepted; the batch is b[:Info.Size()].
func Validate(b []byte, l Limits) (Info, error) {
	size, err := single(b)
	if err != nil {
		return Info{}, err
	}
	info := Info{Header: parse(b)}
	h := &info.Header
	info.MaxRecordTimestamp = h.MaxTimestamp
	b = b[:size]
	if !l.Internal && h.BaseOffset != 0 {
		return info, fmt.Errorf("validate batch with base offset %d: %w", h.BaseOffset, ErrBaseOffset)
	}
	if l.MaxBytes > 0 && size > l.MaxBytes {
		return info, fmt.Errorf("validate batch of %d bytes, limit %d: %w", size, l.MaxBytes, ErrTooLarge)
	}
	if Checksum(b) != h.CRC {
		return info, fmt.Errorf("validate batch of %d bytes: %w", size, ErrCRC)
	}
	if h.Codec() > Zstd {
		return info, fmt.Errorf("validate batch, codec %d: %w", h.Codec(), ErrCodec)
	}
	if h.LastOffsetDelta < 0 || h.Count <= 0 || h.LastOffsetDelta != h.Count-1 {
		return info, fmt.Errorf("validate batch, %d records, last offset delta %d: %w", h.Count, h.LastOffsetDelta, ErrCount)
	}
	if h.LastOffset() < 0 {
		return info, fmt.Errorf("validate batch at offset %d: %w", h.BaseOffset, ErrCount)
	}
	if !l.Internal && h.Control() {
		return info, ErrControl
	}
	if h.HasProducer() && h.BaseSequence < 0 && !l.Internal { // the cluster's own transactional batches have no sequences
		return info, fmt.Errorf("validate batch of producer %d, sequence %d: %w", h.ProducerID, h.BaseSequence, ErrSequence)
	}
	if l.Deep && (h.Codec() == None || l.DeepCompressed) {
		return info, info.deep(b, &l)
	}
	return info, shallowTimestamps(h, &l)
}

// single returns the size of the batch at the start of b. It returns an error if there is no batch or more than one.
func single(b []byte) (int, error) {
	size, err := frame(b)
	if err != nil {
		return 0, err
	}
	if size == 0 {
		return 0, fmt.Errorf("validate %d bytes: %w", len(b), ErrNoBatch)
	}
	if magic := b[positionMagic]; magic < 2 {
		return 0, fmt.Errorf("validate batch, magic %d: %w", magic, ErrOldMagic)
	}
	if size < HeaderSize {
		return 0, fmt.Errorf("validate batch of %d bytes: %w", size, ErrTooShort)
	}
	if rest := b[size:]; len(rest) > 0 {
		if n, err := frame(rest); err == nil && n >= HeaderSize && rest[positionMagic] == 2 {
			return 0, fmt.Errorf("validate %d bytes after the first batch: %w", len(rest), ErrManyBatches)
		}
	}
	return size, nil
}

// frame returns the size of the batch or old message at the start of b, or 0 if it is incomplete.
func frame(b []byte) (int, error) {
	const upToMagic = positionMagic + 1
	const minOldLength = 14
	if len(b) < lengthEnd {
		return 0, nil
	}
	length := int32(binary.BigEndian.Uint32(b[positionLength:]))
	if length < minOldLength {
		return 0, fmt.Errorf("validate batch, length %d: %w", length, ErrTooShort)
	}
	if len(b) < upToMagic {
		return 0, nil
	}
	if magic := int8(b[positionMagic]); magic < 0 || magic > 2 {
		return 0, fmt.Errorf("validate batch, magic %d: %w", magic, ErrMagic)
	}
	if size := int64(lengthEnd) + int64(length); size <= int64(len(b)) {
		return int(size), nil
	}
	return 0, nil
}

func (l *Limits) outside(ts int64) bool {
	if ts == NoTimestamp {
		return false
	}
	return saturatingSub(l.NowMs, ts) > l.BeforeMaxMs || saturatingSub(ts, l.NowMs) > l.AfterMaxMs
}

func saturatingSub(a, b int64) int64 {
	d := a - b
	if (a >= 0) != (b >= 0) && (d >= 0) != (a >= 0) {
		if a >= 0 {
			return math.MaxInt64
		}
		return math.MinInt64
	}
	return d
}

func shallowTimestamps(h *Header, l *Limits) error {
	if !l.CheckTimestamps || h.LogAppendTime() {
		return nil
	}
	e := RecordsError{Err: ErrTimestamp}
	if l.outside(h.BaseTimestamp) {
		e.Records = append(e.Records, RecordError{Index: 0, Err: ErrTimestamp})
	}
	if h.LastOffsetDelta > 0 && l.outside(h.MaxTimestamp) {
		e.Records = append(e.Records, RecordError{Index: h.LastOffsetDelta, Err: ErrTimestamp})
	}
	if len(e.Records) == 0 {
		return nil
	}
	return &e
}

// deep checks the records of the whole batch b.
func (info *Info) deep(b []byte, l *Limits) error {
	payload := b[HeaderSize:]
	if info.Codec() != None {
		buf := getBuffer()
		defer putBuffer(buf)
		limit := l.MaxDecompressed
		if limit <= 0 {
			limit = DefaultMaxDecompressed
		}
		out, err := Decompress(info.Codec(), (*buf)[:0], payload, limit)
		if err != nil {
			return err
		}
		*buf, payload = out, out
	}
	info.Walked = true
	w := walker{b: payload}
	maxTs := NoTimestamp
	var bad *RecordsError
	for i := int32(0); i < info.Count; i++ {
		if !w.next() || w.offsetDelta != int64(i) {
			return fmt.Errorf("validate record %d of %d: %w", i, info.Count, ErrRecords)
		}
		ts := info.BaseTimestamp + w.timestampDelta
		maxTs = max(maxTs, ts)
		switch {
		case l.RequireKey && w.key == nil:
			bad = bad.add(i, ErrNullKey)
		case l.CheckTimestamps && !info.LogAppendTime() && l.outside(ts):
			bad = bad.add(i, ErrTimestamp)
		}
	}
	if len(w.b) != 0 {
		return fmt.Errorf("validate batch, %d bytes after record %d: %w", len(w.b), info.Count, ErrRecords)
	}
	info.MaxRecordTimestamp = maxTs
	if bad != nil {
		return bad
	}
	return nil
}

func (e *RecordsError) add(i int32, err error) *RecordsError {
	if e == nil {
		e = &RecordsError{Err: err}
	}
	if err == ErrTimestamp {
		e.Err = err
	}
	if len(e.Records) < maxRecordErrors {
		e.Records = append(e.Records, RecordError{Index: i, Err: err})
	}
	return e
}
