package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// interruptedLog calls between before each proposal.
type interruptedLog struct {
	*memoryLog
	between func()
}

func (l *interruptedLog) Propose(ctx context.Context, p metalog.Proposal) (int64, error) {
	l.between()
	return l.memoryLog.Propose(ctx, p)
}

// Another request deletes one of two matching ACLs after the matching and before the proposal.
func TestDeleteACLsMatchesBetweenProposals(t *testing.T) {
	other, log := mirrorCluster(t, 1)
	first, second := acl("a", "User:x", metadata.OpRead, metadata.PermissionAllow), acl("b", "User:x", metadata.OpRead, metadata.PermissionAllow)
	expect(t, "create", joined(other.CreateACLs(t.Context(), []metadata.ACL{first, second})), nil)
	proposals := 0
	c := New(Options{Log: &interruptedLog{log, func() {
		proposals++
		if proposals == 2 {
			_, err := other.DeleteACLs(t.Context(), []metadata.ACLFilter{{Name: new("a")}})
			expect(t, "the other request", err, nil)
		}
	}}})
	results, err := c.DeleteACLs(t.Context(), []metadata.ACLFilter{{Principal: new("User:x")}, {}})
	if err != nil || !slices.Equal(results[0], []metadata.ACL{second}) || len(results[1]) > 0 {
		t.Errorf("%v, %v", results, err)
	}
}

func TestDeleteMoreACLsThanOneProposalHolds(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	acls := []metadata.ACL{acl("a", "User:x", metadata.OpRead, metadata.PermissionDeny)}
	for i := range 200 {
		acls = append(acls, acl("b", fmt.Sprint("User:", i, strings.Repeat("x", 30_000)), metadata.OpRead, metadata.PermissionAllow))
	}
	for some := range slices.Chunk(acls, 50) {
		expect(t, "create", joined(m.CreateACLs(t.Context(), some)), nil)
	}
	events, proposals := len(log.events), log.proposals
	results, err := m.DeleteACLs(t.Context(), []metadata.ACLFilter{{}})
	if err != nil || len(results[0]) != len(acls) || log.Image().Footprint().Access > 4<<10 || log.proposals != proposals+2 {
		t.Fatalf("%v, %d proposals, %+v left", err, log.proposals-proposals, log.Image().Footprint())
	}
	for _, ev := range log.events[events:] {
		if size := len(metadata.AppendEvent(nil, ev)); size > metalog.MaxEntryBytes {
			t.Errorf("an event has %d bytes", size)
		}
	}
	if last := log.events[len(log.events)-1].(*metadata.ACLsChanged); last.Name != "a" {
		t.Error("the DENY entry was not removed last")
	}
}
