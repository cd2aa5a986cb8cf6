package admission

import (
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

func TestStateOfAPeerThatKnowsALaterDisk(t *testing.T) {
	for refusal, want := range map[peer.Refusal]string{
		{Code: peer.RefusedBoot, Remote: true}:     chronikapi.PeerRefuses,
		{Code: peer.RefusedSnapshot, Remote: true}: chronikapi.PeerRefuses,
		{Code: peer.RefusedBoot}:                   chronikapi.PeerUnreachable,
		{Code: peer.RefusedCluster, Remote: true}:  chronikapi.PeerUnreachable,
	} {
		if got := peerState(&peer.PeerStatus{Node: 3, Err: &refusal}, &metalog.Status{}); got != want {
			t.Errorf("%v: %s, want %s", &refusal, got, want)
		}
	}
}
