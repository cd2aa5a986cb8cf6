package logreader

import (
	"context"
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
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
	// Problems are errors in the log. Notes are informational.
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`

	Image     *metadata.Image `json:"-"`
	fold      *Fold
	each      func(Step) // called for each applied entry; may be nil
	skipHeads bool       // see Tail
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
func (r *Replay) take(e Entry) bool {
	if r.fold.Err != nil {
		return false
	}
	if want := r.fold.Image.Offset() + 1; e.Offset != want {
		if e.Offset < want {
			return true
		}
		r.problem("entries %d to %d are missing", want, e.Offset-1)
	}
	step := r.fold.Advance(e)
	if r.each != nil {
		r.each(step)
	}
	if r.fold.Err != nil {
		r.problem("%v", r.fold.Err)
		return false
	}
	r.Entries++
	if e.Type == TypeImageHash && len(e.Value) > 0 {
		r.Hashes++
	}
	r.Image = r.fold.Image
	if _, ok := r.wanted[e.Offset]; ok {
		r.wanted[e.Offset] = r.Image.Hash().String()
	}
	return true
}

// baseImage returns the image from which to build an image at an offset: one from a node, or the empty one if the log starts at offset 0.
func baseImage(ctx context.Context, c *metaclient.Client, at, start int64) (*metaclient.BaseImage, error) {
	b, err := c.GetImage(ctx, at)
	if err != nil && start == 0 {
		return &metaclient.BaseImage{Image: metadata.Empty()}, nil
	}
	return b, err
}

// read applies the entries after the base image up to and including last.
func read(ctx context.Context, c *metaclient.Client, r *Replay, last int64) error {
	if r.Image.Offset() >= last {
		return nil
	}
	tail, err := OpenTail(ctx, c, r.Image.Offset()+1)
	if err != nil {
		return err
	}
	defer tail.Close()
	tail.SkipHeads = r.skipHeads
	for {
		entries, err := tail.Next(ctx)
		if err != nil {
			return metaclient.Explain("read the metadata log", err)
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
func ImageAt(ctx context.Context, c *metaclient.Client, at int64) (*Replay, error) {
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
	b, err := baseImage(ctx, c, at, start)
	if err != nil {
		return nil, err
	}
	r := newReplay(strings.Join(c.Target.Bootstrap, ","), b.Image)
	r.Start, r.Commit = start, end
	if b.Redacted > 0 {
		r.note("%d secrets are redacted, so the hash differs from the nodes' hash", b.Redacted)
		r.fold.Complete = false
	}
	return r, read(ctx, c, r, at)
}

// Verify builds the image from the whole log and compares it with what each node reports.
func Verify(ctx context.Context, c *metaclient.Client) (*Replay, *health.Status, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, nil, err
	}
	start, end, err := c.LogBounds(ctx)
	if err != nil {
		return nil, nil, err
	}
	b, err := baseImage(ctx, c, start-1, start)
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
	if err := read(ctx, c, r, last); err != nil {
		return nil, nil, err
	}
	if hidden := r.Image.Cluster().HiddenBefore; hidden > start {
		r.note("hashes before offset %d are not compared: nodes hide them, because they help to guess passwords", hidden)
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
