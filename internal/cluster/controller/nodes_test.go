package controller

import (
	"context"
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func founded(t *testing.T, version int32) *memoryLog {
	t.Helper()
	log := &memoryLog{im: metadata.Empty()}
	apply(t, log, &metadata.ClusterFounded{ClusterID: "ours", MetadataVersion: version, Founders: []metadata.Voter{member(1)}})
	return log
}

// Nothing is committed for a node that cannot be reached or cannot join, and the reason is typed.
func TestAddNodeRefuses(t *testing.T) {
	wal := []metadata.Endpoint{{Listener: metadata.ListenerWAL, Host: "h", Port: 1}}
	good := Applicant{NodeID: 4, DiskID: uuid.UUID{15: 4}, Version: "v", MetadataVersion: 1, Advertised: []metadata.Endpoint{
		{Listener: metadata.ListenerWAL, Host: "inside", Port: 9}, {Listener: metadata.ListenerRaft, Host: "inside", Port: 3}}}
	for _, tt := range []struct {
		name   string
		id     int32
		change func(a *Applicant) error
		want   error
	}{
		{"not reachable", 4, func(*Applicant) error { return errors.New("refused") }, ErrNodeUnreachable},
		{"another node", 4, func(a *Applicant) error { a.NodeID = 5; return nil }, ErrNodeRefused},
		{"another cluster", 4, func(a *Applicant) error { a.ClusterID = "theirs"; return nil }, ErrNodeRefused},
		{"a disk that was removed", 4, func(a *Applicant) error { a.ClusterID = "ours"; return nil }, ErrNodeRefused},
		{"an older version", 4, func(a *Applicant) error { a.MetadataVersion = 0; return nil }, ErrNodeRefused},
		{"clock ahead", 4, func(a *Applicant) error { a.ClockAheadMs = 5001; return nil }, ErrNodeRefused},
		{"clock behind", 4, func(a *Applicant) error { a.ClockAheadMs = -5001; return nil }, ErrNodeRefused},
		{"id in use", 1, func(a *Applicant) error { a.NodeID = 1; return nil }, ErrNodeExists},
		{"id in use, and not reachable", 1, func(*Applicant) error { return errors.New("refused") }, ErrNodeExists},
		{"good", 4, func(*Applicant) error { return nil }, nil},
	} {
		log := founded(t, 1)
		before := log.Image()
		c := New(Options{Log: log, Inspect: func(context.Context, int32, string) (Applicant, error) {
			a := good
			err := tt.change(&a)
			return a, err
		}})
		_, err := c.AddNode(t.Context(), tt.id, wal)
		expect(t, tt.name, err, tt.want)
		if err != nil && log.Image() != before {
			t.Errorf("%s: the metadata has changed", tt.name)
		}
		if err != nil {
			continue
		}
		if n := log.Image().Node(4); n == nil || len(n.Endpoints) != 2 || n.Endpoints[1].Host != "h" {
			t.Errorf("%s: node %+v; the operator's wal address counts", tt.name, n)
		}
		if _, err := c.AddNode(t.Context(), 4, wal); !errors.Is(err, ErrNodeExists) {
			t.Errorf("added again: %v", err)
		}
	}
	_, err := New(Options{Log: founded(t, 0)}).AddNode(t.Context(), 4, wal)
	expect(t, "metadata.version 0", err, metadata.ErrVersion)
	_, err = New(Options{Log: founded(t, 1)}).InspectNode(t.Context(), 9, nil) // for a new disk, whose node has addresses already
	expect(t, "a node that does not exist", err, ErrUnknownNode)
}

// Only members register, and a drain ends with the next start of the node.
func TestMembersRegister(t *testing.T) {
	log := founded(t, 1)
	c := New(Options{Log: log})
	register := func(id int32, disk uuid.UUID) error {
		_, err := c.RegisterBroker(t.Context(), Registration{BrokerID: id, Incarnation: uuid.New(), DiskID: disk})
		return err
	}
	expect(t, "stranger", register(4, uuid.UUID{15: 4}), ErrUnknownNode)
	expect(t, "another disk", register(1, uuid.UUID{15: 9}), ErrDuplicateBroker)
	expect(t, "member", register(1, member(1).DiskID), nil)
	expect(t, "drain", c.SetNodeState(t.Context(), 1, func(s *NodeState) { s.Draining, s.Cordoned = true, true }), nil)
	expect(t, "last node", c.SetNodeState(t.Context(), 1, func(s *NodeState) { s.Leaving = true }), ErrInvalidRequest)
	expect(t, "restart", register(1, member(1).DiskID), nil)
	if n := log.Image().Node(1); n.Draining || !n.Cordoned {
		t.Errorf("after the restart: %+v", n)
	}
}

func TestApplicantHasItsOwnAddress(t *testing.T) {
	w := newWorld(t, 1)
	taken := w.log.Image().Broker(1).Endpoints
	a := Applicant{NodeID: 5, DiskID: uuid.UUID{5}, MetadataVersion: metadata.LatestVersion, Advertised: taken}
	expect(t, "of a running node", checkApplicant(w.log.Image(), 5, "h:1", &a), ErrNodeRefused)
	fence(t, w.c, w.log, 1)
	expect(t, "of a dead node", checkApplicant(w.log.Image(), 5, "h:1", &a), nil)
}

// A node that only the controller reaches would never be in sync with the others.
func TestApplicantIsReachedByAll(t *testing.T) {
	im := metadata.Empty()
	a := Applicant{NodeID: 4, DiskID: uuid.UUID{4}, MetadataVersion: metadata.LatestVersion, ReachedBy: []int32{2}}
	expect(t, "reached", checkApplicant(im, 4, "h:1", &a), nil)
	a.UnreachedBy = []int32{3}
	expect(t, "not reached", checkApplicant(im, 4, "h:1", &a), ErrNodeRefused)
}
