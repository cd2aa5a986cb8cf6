package controller

import (
	"context"
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestFinalizeVersion(t *testing.T) {
	log := &memoryLog{im: metadata.Empty()}
	founded := &metadata.ClusterFounded{ClusterID: "c"}
	for id := range int32(3) {
		founded.Founders = append(founded.Founders, metadata.Voter{NodeID: id + 1, DiskID: uuid.UUID{byte(id + 1)}})
	}
	if _, err := log.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{founded}, nil }); err != nil {
		t.Fatal(err)
	}
	c := clusterOn(t, log, 0, nil)
	for id := range int32(3) {
		_, err := c.RegisterBroker(t.Context(), Registration{BrokerID: id + 1, Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id + 1)},
			Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerWAL, Host: "h", Port: id + 1}}})
		if err != nil {
			t.Fatal(err)
		}
	}
	supported, down := map[int32]int32{2: 1, 3: 0}, int32(2)
	c.inspect = func(_ context.Context, id int32, _ string) (Applicant, error) {
		if id == down {
			return Applicant{}, errors.New("connection refused")
		}
		return Applicant{NodeID: id, Version: "1.0", MetadataVersion: supported[id]}, nil
	}
	expect(t, "a version that this build does not have", c.FinalizeVersion(t.Context(), metadata.LatestVersion+1, false), ErrInvalidVersion)
	expect(t, "with a node that is down", c.FinalizeVersion(t.Context(), 1, false), ErrNodeUnreachable)
	down = 0
	expect(t, "with a node of the previous release", c.FinalizeVersion(t.Context(), 1, false), ErrInvalidVersion)
	supported[3] = 1
	expect(t, "validate only", c.FinalizeVersion(t.Context(), 1, true), nil)
	if v := log.Image().Cluster().MetadataVersion; v != 0 {
		t.Fatalf("version %d is finalized, though nothing was to change", v)
	}
	expect(t, "all nodes support it", c.FinalizeVersion(t.Context(), 1, false), nil)
	if v := log.Image().Cluster().MetadataVersion; v != 1 {
		t.Fatalf("version %d is finalized, want 1", v)
	}
	end := log.Image().Offset()
	expect(t, "again", c.FinalizeVersion(t.Context(), 1, false), nil)
	if log.Image().Offset() != end {
		t.Error("a version was finalized twice")
	}
	expect(t, "a lower version", c.FinalizeVersion(t.Context(), 0, false), ErrInvalidVersion)
}
