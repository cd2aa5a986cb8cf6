package metalog

import (
	"bytes"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// stageRetry is the pause between attempts to store an image from another member.
const stageRetry = time.Second

// imageThreshold returns the bytes of entries after which a new image is due. It is at least the size of an image, which bounds the cost.
func (o *owner) imageThreshold() int64 { return max(o.l.o.ImageBytes, o.imageSize) }

// considerImage requests an image if one is due. The applier saves it, because its image is exactly the one at the commit.
func (o *owner) considerImage() {
	if o.imaging || o.sinceImage < o.imageThreshold() || o.core.Commit() <= o.core.ImageEnd() || o.handed != o.core.Commit() {
		return
	}
	meta, ok := o.core.MetaAt()
	if !ok {
		return
	}
	o.imaging, o.sinceImage = true, 0
	o.give(applyItem{save: &meta})
}

// save writes the current image on a separate goroutine, which is safe because images are immutable.
func (a *applier) save(meta core.ImageMeta) {
	l, im := a.l, a.l.image.Load()
	l.wg.Add(1)
	go func() {
		defer l.wg.Done()
		var b bytes.Buffer
		err := im.Encode(&b)
		if err == nil && im.Offset() != meta.At.End-1 {
			err = fmt.Errorf("save image: %w: it is at offset %d instead of %d", core.ErrChain, im.Offset(), meta.At.End-1)
		}
		var ends []int64
		if err == nil {
			ends, err = l.storage.saveImage(&core.ImageFile{Meta: meta, Data: b.Bytes()})
		}
		l.do(func(o *owner) { o.imageSaved(meta.At, int64(b.Len()), ends, err) })
	}()
}

func (o *owner) imageSaved(at core.Position, size int64, ends []int64, err error) {
	o.imaging = false
	if passes(err) { // the log still has the entries; the next attempt is due after the same amount of new entries
		o.l.o.Logger.Warn("cannot save metadata image", "end", at.End, "error", err)
		return
	}
	if err != nil {
		o.core.Halt(err)
		return
	}
	o.imageSize = size
	o.core.ImageSaved(at)
	o.l.o.Logger.Info("saved metadata image", "end", at.End, "bytes", size)
	if len(ends) >= imagesKept && !o.carry {
		if o.recycleSeq = o.l.storage.recyclable(ends[imagesKept-1], &o.l.o); o.recycleSeq > 0 {
			o.carry = true
			o.core.Carry()
		}
	}
}

// recycled returns old files to the WAL. It runs when the promise and the fault mark are durable in a newer file.
func (o *owner) recycled() {
	seq := o.recycleSeq
	o.carry, o.carryBatch, o.recycleSeq = false, 0, 0
	s := o.l.storage
	if err := s.wal.Recycle(seq); err != nil {
		o.core.Halt(fmt.Errorf("recycle metadata log: %w", err))
		return
	}
	s.index.recycle(seq)
	if start, ok := s.index.start(); ok {
		o.core.Recycled(start)
	}
}

// recyclable returns the last commit sequence whose slot may be recycled, or 0. All entries in the slot must be below keep, and the
// remaining history long enough.
func (s *storage) recyclable(keep int64, o *Options) uint64 {
	usage := s.wal.Usage()
	used, seq := usage.UsedBytes, uint64(0)
	for _, slot := range s.wal.Slots() {
		end, ms, ok := s.index.endOf(slot.LastSeq)
		if !slot.Sealed || !ok || end > keep {
			break
		}
		old := ms > 0 && time.Since(time.UnixMilli(ms)) > historyAge
		if !usage.NoSpace && (used <= o.HistoryBytes || !old && used <= historyFactor*o.HistoryBytes) {
			break
		}
		used -= o.SlotBytes
		seq = slot.LastSeq
	}
	return seq
}

// readImage answers a request for the newest image from its file.
func (o *owner) readImage(r core.ImageRequest) {
	l := o.l
	l.wg.Add(1)
	go func() {
		defer l.wg.Done()
		file, err := l.storage.newestFile()
		if err != nil {
			l.o.Logger.Warn("cannot read metadata image for another member", "member", r.To.NodeID, "error", err)
		}
		l.do(func(o *owner) { o.core.ImageRead(r, file) })
	}()
}

// passes reports whether err is transient: a shortage of disk space or file descriptors, which can end without a restart.
func passes(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || vfs.OutOfDescriptors(err)
}

// storeImage makes an image from another member durable. The image replaces the log after that.
func (o *owner) storeImage(file *core.ImageFile) {
	l := o.l
	l.wg.Add(1)
	go func() {
		defer l.wg.Done()
		_, err := decodeImage(file)
		if err == nil {
			err = l.stageImage(file)
		}
		l.do(func(o *owner) {
			if err != nil {
				o.core.Halt(err)
				return
			}
			o.stored = file
			o.core.ImageStored()
		})
	}()
}

// stageImage writes an image from another member. It retries while disk space or file descriptors are short.
func (l *Log) stageImage(file *core.ImageFile) error {
	err := l.storage.stageImage(file)
	for passes(err) {
		l.o.Logger.Warn("cannot store metadata image, retrying", "end", file.Meta.At.End, "error", err)
		select {
		case <-l.quit:
			return err
		case <-time.After(stageRetry):
		}
		err = l.storage.stageImage(file)
	}
	return err
}

// installed replaces the log and the image by the image that was stored last.
func (o *owner) installed(meta *core.ImageMeta) {
	if o.stored == nil || o.stored.Meta.At != meta.At {
		o.core.Halt(fmt.Errorf("I12: no image at %d", meta.At.End))
		return
	}
	if _, err := o.l.storage.promoteStaged(meta.At.End); err != nil {
		o.core.Halt(err)
		return
	}
	o.give(applyItem{from: o.handed, end: meta.At.End, install: o.stored})
	o.handed, o.stored = meta.At.End, nil
	o.sinceImage = 0
}
