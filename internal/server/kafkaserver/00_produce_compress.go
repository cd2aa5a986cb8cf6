package kafkaserver

import (
	"context"
	"runtime"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// recompressedBytes bounds the batches that were recompressed and wait to be appended. They may be much larger than their requests.
const recompressedBytes = 64 << 20

// recompressor gives batches the codec of their topic's compression.type. It runs on the goroutines of the connections, without a lock of
// a partition.
type recompressor struct {
	turns   *byteBudget // one for each processor or for each 256 MiB of a small node, because each needs an encoder and the decompressed records
	results *byteBudget
}

func newRecompressor(l Limits) recompressor {
	turns := int64(runtime.GOMAXPROCS(0))
	if l.MemoryShare < 1 {
		turns = min(turns, max(l.scale(8), 1))
	}
	return recompressor{turns: newBudget(turns), results: newBudget(l.scale(recompressedBytes))}
}

// convert returns the batch to append in place of a validated one. Unless it fails, the caller must pass that batch to release.
func (r recompressor) convert(ctx context.Context, batch []byte, info recordbatch.Info, to recordbatch.Compression, maxBytes int32) ([]byte, recordbatch.Info, error) {
	if r.turns.take(ctx, 1) != nil {
		return nil, info, partition.ErrDropped // the connection is closing
	}
	defer r.turns.give(1)
	out, info, err := recordbatch.Recompress(batch, info, to, int(maxBytes))
	if err == nil && r.results.take(ctx, int64(len(out))) != nil {
		return nil, info, partition.ErrDropped
	}
	return out, info, err
}

func (r recompressor) release(batch []byte) { r.results.give(int64(len(batch))) }
