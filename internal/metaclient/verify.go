package metaclient

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/cli"
	"github.com/chronik-io/chronik/internal/datadir"
	"github.com/chronik-io/chronik/internal/health"
	"github.com/chronik-io/chronik/internal/metadata"
)

// Replay is the result of building an image from a part of the log.
type Replay struct {
	// Source is where the log was read: the cluster's addresses or a directory.
	Source string `json:"source"`
	// Start is the log start offset, Commit the offset after the last committed entry.
	Start  int64 `json:"start"`
	Commit int64 `json:"commit"`
	// Entries is the number of applied entries, Hashes the number of image hashes in the log that were compared with the image.
	Entries int64 `json:"entries"`
	Hashes  int64 `json:"imageHashesCompared"`
	// Problems are errors in the log, Notes are not.
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`

	Image *metadata.Image `json:"-"`
	fold  *Fold
	each  func(Step) // called for each applied entry; may be nil
	// wanted contains the offsets at which to record the image's hash, and the hashes.
	wanted map[int64]string
}

func newReplay(source string, base *metadata.Image) *Replay {
	return &Replay{Source: source, Problems: []string{}, Notes: []string{}, Image: base, fold: &Fold{Image: base, Complete: true}, wanted: map[int64]string{}}
}

// setBase sets the image to start from. complete is false if it lacks a part of the metadata or its hash differs from that of the nodes.
func (r *Replay) setBase(im *metadata.Image, complete bool) {
	r.Image, r.fold = im, &Fold{Image: im, Complete: complete}
}

func (r *Replay) problem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

func (r *Replay) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// take applies one entry. It returns false if the fold has stopped.
func (r *Replay) take(e LogEntry) bool {
	if r.fold.Err != nil {
		return false
	}
	if want := r.fold.Image.Offset() + 1; e.Offset != want {
		if e.Offset < want {
			return true
		}
		r.problem("entries %d to %d are missing", want, e.Offset-1)
	}
	step := r.fold.Apply(e)
	if r.each != nil {
		r.each(step)
	}
	if r.fold.Err != nil {
		r.problem("%v", r.fold.Err)
		return false
	}
	r.Entries++
	if e.Type == TypeImageHash {
		r.Hashes++
	}
	r.Image = r.fold.Image
	if _, ok := r.wanted[e.Offset]; ok {
		r.wanted[e.Offset] = r.Image.Hash().String()
	}
	return true
}

// baseImage returns the image from which to build an image at an offset: one from a node, or the empty one if the log starts at offset 0.
func (c *Client) baseImage(ctx context.Context, at, start int64) (*BaseImage, error) {
	b, err := c.GetImage(ctx, at)
	if err != nil && start == 0 {
		return &BaseImage{Image: metadata.Empty()}, nil
	}
	return b, err
}

// read applies the entries after the base image up to and including last.
func (c *Client) read(ctx context.Context, r *Replay, last int64) error {
	if r.Image.Offset() >= last {
		return nil
	}
	tail, err := c.OpenTail(ctx, r.Image.Offset()+1)
	if err != nil {
		return err
	}
	defer tail.Close()
	for {
		entries, err := tail.Next(ctx)
		if err != nil {
			return Explain("read the metadata log", err)
		}
		for _, e := range entries {
			if e.Offset > last || !r.take(e) {
				return nil
			}
		}
		if r.Image.Offset() >= last {
			return nil
		}
	}
}

// ImageAt returns the cluster's image at an offset, or the newest for -1.
func (c *Client) ImageAt(ctx context.Context, at int64) (*Replay, error) {
	start, end, err := c.LogBounds(ctx)
	if err != nil {
		return nil, err
	}
	if at < 0 {
		at = end - 1
	}
	if at >= end {
		return nil, fmt.Errorf("the metadata log ends at offset %d", end-1)
	}
	b, err := c.baseImage(ctx, at, start)
	if err != nil {
		return nil, err
	}
	r := newReplay(strings.Join(c.Target.Bootstrap, ","), b.Image)
	r.Start, r.Commit = start, end
	if b.Redacted > 0 {
		r.note("%d secrets are redacted, so the hash differs from that of the nodes", b.Redacted)
		r.fold.Complete = false
	}
	return r, c.read(ctx, r, at)
}

// Verify builds the image from the whole log and compares it with what each node reports.
func (c *Client) Verify(ctx context.Context) (*Replay, *health.Status, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, nil, err
	}
	start, end, err := c.LogBounds(ctx)
	if err != nil {
		return nil, nil, err
	}
	b, err := c.baseImage(ctx, start-1, start)
	if err != nil {
		return nil, nil, err
	}
	r := newReplay(strings.Join(c.Target.Bootstrap, ","), b.Image)
	r.Start, r.Commit = start, end
	if b.Redacted > 0 {
		r.note("%d secrets in the image before the log are redacted, so image hashes cannot be compared", b.Redacted)
		r.fold.Complete = false
	}
	last := end - 1
	for _, n := range status.Nodes {
		if n.ImageHash != "" && n.ImageOffset >= b.Image.Offset() {
			r.wanted[n.ImageOffset] = ""
			last = max(last, n.ImageOffset)
		}
	}
	if err := c.read(ctx, r, last); err != nil {
		return nil, nil, err
	}
	r.compareNodes(status)
	return r, status, nil
}

// compareNodes records where the nodes differ from the log or from each other.
func (r *Replay) compareNodes(status *health.Status) {
	for _, n := range status.Nodes {
		switch have := r.wanted[n.ImageOffset]; {
		case n.ImageHash == "":
			r.note("node %d did not report its image: %s", n.ID, n.State)
		case r.fold.Complete && have != "" && have != n.ImageHash:
			r.problem("node %d: image at offset %d has hash %s, but the log results in %s", n.ID, n.ImageOffset, n.ImageHash, have)
		}
	}
	for _, f := range status.Findings {
		if f.Code == health.MetadataDiverged {
			r.problem("%s", f.Text)
		}
	}
}

// requireDataDirectory returns a *cli.Error if dir is not a data directory. Nothing can be verified in that case.
func requireDataDirectory(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cli.Failf("directory %s does not exist", dir)
	case errors.Is(err, fs.ErrPermission):
		return cli.Failf("directory %s may not be read by this user", dir)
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

// ReadDirectoryHistory is ReadDirectory, and calls each for the entries with the images before and after them; nil for no call.
func ReadDirectoryHistory(dir string, at int64, each func(Step)) (*Replay, error) {
	if err := requireDataDirectory(dir); err != nil {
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
