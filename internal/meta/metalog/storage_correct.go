package metalog

import (
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// This file lets the only voter start with a flipped bit in its log. Other members repair damage from each other,
// and their later frames assume that the damaged commit stays unreadable. So only a log that could
// otherwise not be opened at all is corrected. The file keeps the bit, and each start corrects it again.

// onDamage says what opening the WAL does with a damaged commit.
type onDamage int

const (
	leaveGap    onDamage = iota // for the other voters to repair
	stopAtOnce                  // with errDamageFound, before anything is written
	correctBits                 // one in each record; other damage leaves a gap
)

var errDamageFound = errors.New("a commit is damaged")

// recoverStorage is openStorage with the treatment of damage that suits the cluster.
func recoverStorage(o *Options, durable func(int64), fatal func(error)) (*storage, core.Recovered, *metadata.Image, error) {
	if len(o.Genesis.Founders) > 1 {
		return openStorage(o, leaveGap, durable, fatal)
	}
	s, r, im, err := openStorage(o, stopAtOnce, durable, fatal)
	if !errors.Is(err, errDamageFound) && !errors.Is(err, wal.ErrCorrupt) {
		return s, r, im, err
	}
	in, err := Inspect(o.FS, o.Dir, func(*Entry) error { return nil })
	hopeless := errors.Is(err, ErrDamaged) || errors.Is(err, wal.ErrCorrupt)
	if hopeless || (err == nil && in.Fault != nil && in.voters <= 1) {
		return openStorage(o, correctBits, durable, fatal)
	}
	return openStorage(o, leaveGap, durable, fatal)
}

// acceptOneBit implements wal.Options.Salvage. The hash chain of the entries catches a wrong correction.
func acceptOneBit(d *wal.DamagedRecord) bool {
	return d.Flipped != wal.NoBit && decodeFrames(d.Kind, d.Payload, func(*core.Frame) error { return nil }) == nil
}
