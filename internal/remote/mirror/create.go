package mirror

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/uuid"
)

// maxChecks bounds the sources that are checked at the same time.
const maxChecks = 4

// Create checks a source (X1) and, if there is no obstacle, creates the mirror. It usually returns when the topics exist.
func (d *Director) Create(ctx context.Context, req *chronikapi.CreateMirrorRequest) (*chronikapi.CreateMirrorResponse, error) {
	if _, _, err := d.current(); err != nil {
		return nil, err
	}
	if err := checkVersion(d.image()); err != nil {
		return nil, err
	}
	wanted, err := wantedMirror(req, time.Now())
	if err != nil {
		return nil, err
	}
	if m := d.image().MirrorByID(req.ID); m != nil && m.Name == req.Name {
		return &chronikapi.CreateMirrorResponse{Created: true, Repeated: true, SourceClusterID: m.SourceClusterID,
			Topics: none, Partitions: none, Groups: none, ACLs: none, Bytes: none, DiskPercent: none, Tiered: none}, nil
	}
	select {
	case d.checking <- struct{}{}:
		defer func() { <-d.checking }()
	default:
		return nil, refuse(ErrUnavailable, "%d other sources are being checked. Try again in a minute.", maxChecks)
	}
	r, err := d.checkSource(ctx, wanted)
	if err != nil {
		return nil, err
	}
	resp := &chronikapi.CreateMirrorResponse{SourceClusterID: r.Mirror.SourceClusterID, Obstacles: r.Obstacles, Warnings: r.Warnings, Topics: r.Topics,
		Partitions: r.Partitions, Groups: r.Groups, ACLs: r.ACLs, Bytes: r.Bytes, DiskPercent: r.DiskPercent, Users: r.Users, Skipped: skips(r.Skipped),
		Tiered: r.Tiered}
	if req.ValidateOnly || len(r.Obstacles) > 0 {
		return resp, nil
	}
	m, err := d.o.Controller.CreateMirror(ctx, r.Mirror, false)
	if err != nil {
		return nil, err
	}
	d.o.Logger.Info("mirror created", "mirror", m.Name, "source", m.Bootstrap, "topics", r.Topics)
	if w, err := d.watchOf(m); err == nil { // otherwise the next controller creates the topics
		w.await(ctx, w.firstPass)
	}
	resp.Created = true
	return resp, nil
}

// wantedMirror returns the mirror that a request describes.
func wantedMirror(req *chronikapi.CreateMirrorRequest, now time.Time) (metadata.Mirror, error) {
	m := metadata.Mirror{ID: req.ID, Name: req.Name, Bootstrap: req.Bootstrap, Topics: req.Topics, Groups: req.Groups, StartMs: req.StartAt, ACLs: !req.NoACLs,
		Tier: req.Tier}
	switch req.StartAt {
	case chronikapi.MirrorFromEarliest:
		m.StartMs = 0
	case chronikapi.MirrorFromLatest:
		m.StartMs = now.UnixMilli()
	}
	if req.ID == (uuid.UUID{}) && !req.ValidateOnly {
		return m, refuse(ErrInvalid, "The request lacks an id for the mirror.")
	}
	trial := m
	if len(trial.Bootstrap) == 0 { // the login file has the addresses
		trial.Bootstrap = []string{"source:9092"}
	}
	if err := trial.Check(); err != nil {
		return m, refuse(ErrInvalid, "Invalid mirror: %s.", err)
	}
	return m, nil
}

func skips(lists ...[]reconcile.Skip) (all []chronikapi.MirrorSkip) {
	for _, list := range lists {
		for _, s := range list {
			all = append(all, chronikapi.MirrorSkip(s))
		}
	}
	return all
}
