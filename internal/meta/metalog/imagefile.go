package metalog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	imageMagic  = "CHRKMIM1"
	imagePrefix = "image-"
	imageSuffix = ".img"
	stagedName  = "staged.img"
	// imagesKept is the number of image files kept for the next start. If the newest is unreadable, the one before it and the log replace
	// it. Older images are kept to read the past: see imagesToKeep.
	imagesKept = 2
	// mostPastImages bounds the older images: they are about a 64th of the history apart, or Options.PastImageEvery if that is more.
	mostPastImages = 64
	// maxLineage and maxVoters bound what a reader allocates for a damaged length.
	maxLineage = 1 << 20
	maxVoters  = 64
)

// encodeImageFile returns the bytes of an image file, described in README.md.
func encodeImageFile(f *core.ImageFile) []byte {
	b := make([]byte, 0, 256+16*len(f.Meta.Lineage)+len(f.Data))
	b = append(b, imageMagic...)
	b = appendPosition(b, f.Meta.At)
	b = binary.BigEndian.AppendUint64(b, uint64(f.Meta.Voters.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.Meta.Voters.Members)))
	for _, m := range f.Meta.Voters.Members {
		b = core.AppendMember(b, m)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.Meta.Lineage)))
	for _, s := range f.Meta.Lineage {
		b = binary.BigEndian.AppendUint64(b, s.Epoch)
		b = binary.BigEndian.AppendUint64(b, uint64(s.Start))
	}
	b = binary.BigEndian.AppendUint64(b, uint64(len(f.Data)))
	b = append(b, f.Data...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeImageFile decodes an image file. Data points into b.
func decodeImageFile(b []byte) (*core.ImageFile, error) {
	bad := func(what string) error { return fmt.Errorf("decode image: %w: %s", errMalformed, what) }
	if len(b) < len(imageMagic)+4 || string(b[:8]) != imageMagic {
		return nil, bad("header")
	}
	body := b[:len(b)-4]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(b[len(body):]) {
		return nil, bad("checksum")
	}
	r := readFields(body[8:])
	f := &core.ImageFile{}
	f.Meta.At, f.Meta.Voters, f.Meta.Lineage = r.position(), r.voters(), r.lineage()
	if size := r.Int64(); !r.Ok() || len(f.Meta.Voters.Members) == 0 || size != int64(len(r.Src)) {
		return nil, bad("voters, lineage or length")
	}
	f.Data = r.Src
	return f, nil
}

func imageName(end int64) string { return fmt.Sprintf("%s%020d%s", imagePrefix, end, imageSuffix) }

// listImages returns the end offsets of the image files in a directory, newest first.
func listImages(fsys vfs.FS, dir string) ([]int64, error) {
	names, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list images in %s: %w", dir, err)
	}
	var ends []int64
	for _, n := range names {
		digits, ok := strings.CutPrefix(n.Name(), imagePrefix)
		if !ok {
			continue
		}
		if digits, ok = strings.CutSuffix(digits, imageSuffix); !ok {
			continue // a temporary file that a crash left behind
		}
		if end, err := strconv.ParseInt(digits, 10, 64); err == nil {
			ends = append(ends, end)
		}
	}
	slices.Sort(ends)
	slices.Reverse(ends)
	return ends, nil
}

// saveImage writes an image file durably, removes old ones, and returns the end offsets of those that remain.
func (s *storage) saveImage(f *core.ImageFile) ([]int64, error) {
	s.imageMu.Lock()
	defer s.imageMu.Unlock()
	name := filepath.Join(s.dir, imageName(f.Meta.At.End))
	if err := vfs.WriteFileAtomic(s.fs, name, encodeImageFile(f), 0o600); err != nil {
		return nil, fmt.Errorf("save image at %d: %w", f.Meta.At.End, err)
	}
	return s.pruneImages()
}

// stageImage writes an image from another member durably. It has no effect until a Reset in the log names it.
func (s *storage) stageImage(f *core.ImageFile) error {
	s.imageMu.Lock()
	defer s.imageMu.Unlock()
	if err := vfs.WriteFileAtomic(s.fs, filepath.Join(s.dir, stagedName), encodeImageFile(f), 0o600); err != nil {
		return fmt.Errorf("stage image at %d: %w", f.Meta.At.End, err)
	}
	return nil
}

// stagedImage returns the staged image, or nil if it is missing or unreadable. In that case recovery fails if a Reset names it.
func (s *storage) stagedImage() (*core.ImageFile, *metadata.Image) {
	b, err := vfs.ReadFile(s.fs, filepath.Join(s.dir, stagedName))
	if err != nil {
		return nil, nil
	}
	f, err := decodeImageFile(b)
	if err != nil {
		return nil, nil
	}
	im, err := decodeImage(f)
	if err != nil {
		return nil, nil
	}
	return f, im
}

// promoteStaged renames the staged image to a regular image file, and returns the end offsets of the remaining files.
func (s *storage) promoteStaged(end int64) ([]int64, error) {
	s.imageMu.Lock()
	defer s.imageMu.Unlock()
	if err := s.fs.Rename(filepath.Join(s.dir, stagedName), filepath.Join(s.dir, imageName(end))); err != nil {
		return nil, fmt.Errorf("promote image at %d: %w", end, err)
	}
	if err := s.fs.SyncDir(s.dir); err != nil {
		return nil, fmt.Errorf("promote image at %d: %w", end, err)
	}
	return s.pruneImages()
}

func metaOf(f *core.ImageFile) *core.ImageMeta {
	if f == nil {
		return nil
	}
	return &f.Meta
}

// pruneImages removes the image files that are no longer needed, and returns the end offsets of the others, newest first. The caller
// holds imageMu.
func (s *storage) pruneImages() ([]int64, error) {
	ends, err := listImages(s.fs, s.dir)
	if err != nil {
		return nil, err
	}
	start, ok := s.index.start()
	if !ok { // an image from another member has just replaced the log
		start = math.MaxInt64
	}
	keep := imagesToKeep(ends, start, s.pastImageEvery)
	for _, end := range ends {
		if slices.Contains(keep, end) {
			continue
		}
		if err := s.fs.Remove(filepath.Join(s.dir, imageName(end))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("remove image at %d: %w", end, err)
		}
	}
	return keep, nil
}

// imagesToKeep selects from image files, newest first, the two newest, and of the older ones those from which every image since the log
// start can be built by applying about `every` entries. Images before the log start are useless: the entries after them are gone.
func imagesToKeep(ends []int64, start, every int64) []int64 {
	if len(ends) <= imagesKept {
		return ends
	}
	older := ends[imagesKept:]
	for i, end := range older {
		if end < start {
			older = older[:i]
			break
		}
	}
	keep := slices.Clone(ends[:imagesKept])
	if len(older) == 0 {
		return keep
	}
	every = max(every, (ends[0]-older[len(older)-1])/mostPastImages)
	for i, end := range older {
		if last := i == len(older)-1; last || keep[len(keep)-1]-older[i+1] > every {
			keep = append(keep, end)
		}
	}
	return keep
}

// newestFile returns the newest readable image file.
func (s *storage) newestFile() (*core.ImageFile, error) {
	s.imageMu.Lock()
	defer s.imageMu.Unlock()
	f, _, err := s.newestImage()
	if err == nil && f == nil {
		err = fmt.Errorf("read image: %w", fs.ErrNotExist)
	}
	return f, err
}

// loadImage reads and verifies one image file.
func loadImage(fsys vfs.FS, dir string, end int64) (*core.ImageFile, *metadata.Image, error) {
	b, err := vfs.ReadFile(fsys, filepath.Join(dir, imageName(end)))
	if err != nil {
		return nil, nil, fmt.Errorf("read image at %d: %w", end, err)
	}
	f, err := decodeImageFile(b)
	if err != nil {
		return nil, nil, fmt.Errorf("read image at %d: %w", end, err)
	}
	im, err := decodeImage(f)
	return f, im, err
}

// decodeImage decodes the metadata in an image file.
func decodeImage(f *core.ImageFile) (*metadata.Image, error) {
	im, err := metadata.Decode(bytes.NewReader(f.Data))
	if err != nil {
		return nil, fmt.Errorf("read image at %d: %w", f.Meta.At.End, err)
	}
	if im.Offset() != f.Meta.At.End-1 {
		return nil, fmt.Errorf("read image at %d: %w: the metadata is at offset %d", f.Meta.At.End, errMalformed, im.Offset())
	}
	return im, nil
}
