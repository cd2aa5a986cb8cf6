package logreader

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// RequireDataDirectory returns a *cli.Error if dir is not a data directory. Nothing can be verified in that case.
func RequireDataDirectory(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cli.Failf("directory %s does not exist", dir)
	case errors.Is(err, fs.ErrPermission):
		return cli.Failf("directory %s is not readable by this user", dir)
	case err != nil:
		return &cli.Error{Code: cli.ExitFailed, What: "read directory " + dir, Err: err}
	case !info.IsDir():
		return cli.Failf("%s is not a directory", dir)
	}
	for _, name := range []string{datadir.IdentityFile, datadir.Metadata} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return nil // the file may exist but be unreadable
		}
	}
	return cli.Failf("%s is not the data directory of a node: it has no %s", dir, datadir.IdentityFile)
}

// ReadDirectory builds the image from the data directory of a stopped node, up to and including an offset (-1 for all).
func ReadDirectory(dir string, at int64) (*Replay, error) { return ReadDirectoryHistory(dir, at, nil) }

// ReadDirectoryHistory is ReadDirectory, and calls each for the entries with the step of Fold.Advance; nil for no call.
func ReadDirectoryHistory(dir string, at int64, each func(Step)) (*Replay, error) {
	if err := RequireDataDirectory(dir); err != nil {
		return nil, err
	}
	// The first pass checks everything and finds the images. The second one starts at the oldest image that the log continues.
	report, err := datadir.ReadMetadata(dir, func(*datadir.MetadataEntry) error { return nil })
	if err != nil {
		return nil, err
	}
	base := metadata.Empty()
	if report.Start > 0 {
		// Images are listed from newest to oldest, so the last match is the oldest.
		base = nil
		for _, im := range report.Images {
			if im.Err == nil && im.Offset+1 >= report.Start && (at < 0 || im.Offset <= at) {
				base = im.Image
			}
		}
		if base == nil {
			return nil, noBase(dir, report, at)
		}
	}
	r := newReplay(dir, base)
	r.each = each
	r.Start, r.Commit = report.Start, report.Commit
	for _, im := range report.Images {
		if im.Err == nil {
			r.wanted[im.Offset] = ""
		}
	}
	if _, err := datadir.ReadMetadata(dir, func(e *datadir.MetadataEntry) error {
		if at < 0 || e.Offset <= at {
			r.take(RebuildEntry(e.Offset, e.Epoch, time.Time{}, "", e.Kind, hex.EncodeToString(e.Hash[:]), e.Payload))
		}
		return nil
	}); err != nil {
		return nil, err
	}
	r.judgeReport(report)
	return r, nil
}

// noBase returns the error for an offset whose image cannot be built from a directory. It names the oldest one that can (B13).
func noBase(dir string, report *datadir.MetadataLog, at int64) error {
	oldest := int64(-1)
	for _, im := range report.Images {
		if im.Err == nil && im.Offset+1 >= report.Start {
			oldest = im.Offset
		}
	}
	if oldest < 0 {
		return fmt.Errorf("read directory %s: the log starts at %d, and there is no image to start from", dir, report.Start)
	}
	return cli.Failf("read directory %s: the metadata at offset %d is no longer kept; the oldest is at offset %d", dir, at, oldest)
}

func (r *Replay) judgeReport(report *datadir.MetadataLog) {
	for _, d := range report.Damage {
		r.problem("damaged: %s", d)
	}
	for _, d := range report.Repaired {
		r.note("damaged but repaired from the other nodes: %s", d)
	}
	if report.FaultFrom >= 0 {
		r.problem("entries from %d on may have been lost on this disk; the node repairs them from others when it starts", report.FaultFrom)
	}
	if report.Torn {
		r.note("the last write is incomplete; it was never acknowledged, and the next start removes it")
	}
	if n := report.End - report.Commit; n > 0 {
		r.note("%d entries at the end are not known to be committed", n)
	}
	for _, im := range report.Images {
		switch have := r.wanted[im.Offset]; {
		case im.Err != nil:
			r.problem("the image at %d cannot be read: %v", im.Offset, im.Err)
		case have != "" && have != im.Image.Hash().String():
			r.problem("the image file at %d has hash %s, but the log results in %s", im.Offset, im.Image.Hash(), have)
		}
	}
}

// DirectoryOffset is Offset for the data directory of a stopped node.
func DirectoryOffset(dir string, p Point) (int64, error) {
	if p.Time.IsZero() {
		return p.Offset, nil
	}
	if err := RequireDataDirectory(dir); err != nil {
		return 0, err
	}
	first := int64(-1)
	report, err := datadir.ReadMetadata(dir, func(e *datadir.MetadataEntry) error {
		if first >= 0 || e.Kind != "event" {
			return nil
		}
		if _, at, _, err := metadata.DecodeEventAt(e.Payload); err == nil && at > p.Time.UnixMilli() {
			first = e.Offset
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	if first < 0 {
		first = report.Commit
	}
	return pointBefore(first, report.Start, p.Time)
}
