package replica

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	s.Values("frames", framePush, framePing, frameAck, frameRefuse, frameReady, frameDemand, frameCredit, frameReached, frameRate)
	s.Values("frames of flow control", framePiece, frameReceiving, frameLight, flagPieces)
	s.Values("urgencies", urgentInternal, urgentRedundant, urgentMove)
	type part struct {
		ID      partition.ID
		Push    core.Push
		Batches []byte
	}
	for _, compacted := range []bool{false, true} {
		pinned.Binary(s, fmt.Sprint("push, compacted ", compacted), func(x part) []byte {
			x.Push.Compacted = compacted
			head := make([]byte, headSize(&x.Push))
			putPushHead(head, x.ID, &x.Push, len(x.Batches))
			return appendProducers(append(head, x.Batches...), &x.Push)
		}, func(b []byte) (x part, err error) {
			x.ID, x.Push, x.Batches, _, err = nextPart(b)
			return x, err
		})
	}
	type reply struct {
		Seq     uint64
		Epoch   int32
		ID      partition.ID
		Refusal core.Refusal
	}
	pinned.Binary(s, "refuse", func(x reply) []byte { return refuseFrame(nil, x.Seq, x.ID, &x.Refusal) }, func(b []byte) (x reply, err error) {
		x.Seq, x.ID, x.Refusal, err = readRefuse(b)
		return x, err
	})
	pinned.Binary(s, "ready", func(x reply) []byte { return readyFrame(nil, x.Epoch, x.ID, &x.Refusal) }, func(b []byte) (x reply, err error) {
		x.Epoch, x.ID, x.Refusal, err = readReady(b)
		return x, err
	})
	pinned.Binary(s, "reached", func(x reachedOf) []byte { return reachedFrame(nil, &x) }, readReached)
	pinned.Binary(s, "demand", func(d demand) []byte { return demandFrame(&d) }, readDemand)
}
