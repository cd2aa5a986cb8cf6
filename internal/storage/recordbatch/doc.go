// Package recordbatch parses, validates, patches and builds Kafka record batches of format v2 (magic 2).
//
// It exists so that the format is implemented in one place: the server validates what clients send, the log patches offsets into batches,
// the coordinators build their own records, and lookups by time iterate over the records. It does no I/O and starts no goroutine.
//
// Invariants:
//
//  1. No function panics or reads out of bounds on any input. Every length and count from the wire is checked before it is used.
//  2. Allocations are proportional to the bytes that are present, never to a number from the wire. Decompression stops at the caller's
//     limit.
//  3. Only SetTimestamps changes bytes that the CRC covers (from the attributes on), and it updates the CRC. Base offset and leader epoch
//     are not covered. Filter and Recompress write a new batch.
//  4. Iterating over an uncompressed batch allocates nothing.
//
// Concurrency: functions are safe for concurrent use on different batches. A Builder must not be used concurrently. Encoders, decoders
// and buffers are pooled.
//
// Layout of a batch, big endian:
//
//	position  size  field
//	0         8     base offset
//	8         4     length of the batch after this field
//	12        4     partition leader epoch
//	16        1     magic, 2
//	17        4     CRC-32C of everything from position 21 on
//	21        2     attributes: bits 0-2 codec, 3 log append time, 4 transactional, 5 control, 6 delete horizon
//	23        4     last offset delta
//	27        8     base timestamp, ms
//	35        8     max timestamp, ms
//	43        8     producer id, -1 for none
//	51        2     producer epoch
//	53        4     base sequence
//	57        4     number of records
//	61              records, compressed as one block if a codec is set
//
// Files: header.go (parse, patch), errors.go, validate.go (shallow and deep checks), walk.go (varint walk), batches.go and records.go (iterators),
// span.go (a part of what was read), build.go (Builder), gap.go (empty batches), mirror.go (what mirrors copy), filter.go (compaction), codec.go (decompression),
// compress.go (encoders and their levels), recompress.go (compression.type), lz4.go (LZ4 frames).
package recordbatch
