package recordbatch

import "errors"

// Errors of Validate, ParseHeader and the iterators. Kafka answers them with different codes, to which the server maps them:
//
//	INVALID_RECORD (log start offset -1 in the response): ErrNoBatch, ErrManyBatches, ErrOldMagic
//	CORRUPT_MESSAGE (log start offset -1): ErrTooShort, ErrMagic, ErrCRC
//	MESSAGE_TOO_LARGE (log start offset -1): ErrTooLarge
//	INVALID_RECORD (with the log start offset): ErrBaseOffset, ErrCount, ErrControl, ErrSequence, ErrRecords, ErrNullKey
//	INVALID_TIMESTAMP: ErrTimestamp
//	UNKNOWN_SERVER_ERROR, as in Kafka: ErrCodec, ErrDecompress
//	MESSAGE_TOO_LARGE, which Kafka does not check: ErrDecompressedSize
var (
	// ErrNoBatch is returned when the bytes contain no complete batch.
	ErrNoBatch = errors.New("no complete record batch")
	// ErrManyBatches is returned when a second complete batch follows the first.
	ErrManyBatches = errors.New("more than one record batch")
	// ErrOldMagic is returned for message formats 0 and 1.
	ErrOldMagic = errors.New("message format older than 2")
	// ErrTooShort is returned when the length field is smaller than a batch header.
	ErrTooShort = errors.New("batch length below the header size")
	// ErrMagic is returned for a magic above 2 or below 0.
	ErrMagic = errors.New("unknown magic")
	// ErrCRC is returned when the stored checksum does not match the bytes.
	ErrCRC = errors.New("batch checksum mismatch")
	// ErrTooLarge is returned when the batch is larger than max.message.bytes.
	ErrTooLarge = errors.New("batch larger than the limit")
	// ErrBaseOffset is returned for a batch from a client whose base offset is not 0.
	ErrBaseOffset = errors.New("base offset of a produced batch is not 0")
	// ErrCount is returned when the record count is not positive or does not match the last offset delta.
	ErrCount = errors.New("record count does not match the offsets")
	// ErrControl is returned for a control batch from a client.
	ErrControl = errors.New("control batch from a client")
	// ErrSequence is returned for a batch with a producer ID but no base sequence.
	ErrSequence = errors.New("negative base sequence with a producer id")
	// ErrRecords is returned when the records do not fill the batch exactly, a length is wrong, or the offset deltas are not 0, 1, 2, ...
	ErrRecords = errors.New("malformed records in batch")
	// ErrNullKey is returned for a record without a key in a compacted topic. It is wrapped in a *RecordsError.
	ErrNullKey = errors.New("record without a key in a compacted topic")
	// ErrTimestamp is returned for a record whose timestamp is outside the bounds of the topic. It is wrapped in a *RecordsError.
	ErrTimestamp = errors.New("timestamp out of range")
	// ErrCodec is returned for the undefined compression codecs 5 to 7.
	ErrCodec = errors.New("unknown compression codec")
	// ErrDecompress is returned when the records cannot be decompressed.
	ErrDecompress = errors.New("cannot decompress records")
	// ErrDecompressedSize is returned when the decompressed records exceed the limit.
	ErrDecompressedSize = errors.New("decompressed records larger than the limit")
)

// RecordError describes a rejected record of a batch.
type RecordError struct {
	Index int32 // position of the record in its batch, from 0
	Err   error // ErrTimestamp or ErrNullKey
}

// RecordsError is returned by Validate when individual records are invalid. Produce v8 and later list them. Err is ErrTimestamp if any
// record has that error, else ErrNullKey. At most maxRecordErrors records are listed.
type RecordsError struct {
	Err     error
	Records []RecordError
}

const maxRecordErrors = 1024

func (e *RecordsError) Error() string { return e.Err.Error() }

// Unwrap returns the sentinel error.
func (e *RecordsError) Unwrap() error { return e.Err }
