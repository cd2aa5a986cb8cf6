package kafkaserver

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// commonDecompressedBytes is the size up to which any number of connections may decompress a batch at once.
const commonDecompressedBytes = 2<<20 - 1

// validator validates the batches of producers. A small request may decompress to a hundred times its size, which the budgets for
// requests do not count. On a node with reduced budgets, such batches are therefore decompressed one at a time, and have a lower limit.
type validator struct {
	turn     *byteBudget // nil on a node with full budgets
	maxBytes int

	safeBytes int    // the node can hold all copies of a batch of this size
	warn      func() // once, of a larger batch
}

func newValidator(l Limits, log *slog.Logger) validator {
	if l.MemoryShare == 1 {
		return validator{}
	}
	// A quarter of the node's memory. The zstd decoder rounds a limit up to the next power of two.
	v := validator{turn: newBudget(1), maxBytes: int(min(l.scale(512<<20)-1, recordbatch.DefaultMaxDecompressed))}
	v.safeBytes = int(l.scale(128 << 20))
	v.warn = sync.OnceFunc(func() {
		log.Warn("large batches for this node's memory: the node may be killed; lower max.message.bytes or add memory", "safe_bytes", v.safeBytes)
	})
	return v
}

func (v validator) validate(ctx context.Context, batch []byte, l recordbatch.Limits) (recordbatch.Info, error) {
	if v.turn == nil {
		return recordbatch.Validate(batch, l)
	}
	if len(batch) > v.safeBytes && len(batch) <= l.MaxBytes {
		v.warn()
	}
	l.MaxDecompressed = commonDecompressedBytes
	info, err := recordbatch.Validate(batch, l)
	if !errors.Is(err, recordbatch.ErrDecompressedSize) {
		return info, err
	}
	if v.turn.take(ctx, 1) != nil {
		return info, partition.ErrDropped // the connection is closing
	}
	defer v.turn.give(1)
	l.MaxDecompressed = max(v.maxBytes, l.MaxBytes)
	return recordbatch.Validate(batch, l)
}
