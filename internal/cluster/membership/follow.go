package membership

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

// alignEvery is the interval at which Raft's configuration is aligned with the voters of the metadata log. While they differ, the loss of a
// node can leave one of the two without a majority.
const alignEvery = 50 * time.Millisecond

// MetadataLog is the part of *metalog.Log that Follow uses.
type MetadataLog interface {
	Status() metalog.Status
	WaitApplied(ctx context.Context, offset int64) error
	Image() *metadata.Image
}

// Follow keeps Raft's configuration equal to the nodes and voters of the metadata log while this node leads that log. It returns when ctx is
// done. address returns the raft address of a node; for reachable see Align.
func (m *Membership) Follow(ctx context.Context, log MetadataLog, address func(im *metadata.Image, node int32) string, reachable func(Member) bool) error {
	logged, every := "", alignEvery
	for {
		if pause.For(ctx, pause.UntilTick(every)) != nil {
			return nil
		}
		if every = 2 * alignEvery; !leadsWithMembers(ctx, log) { // the other timers of a follower wake it at that interval
			continue
		}
		every = alignEvery
		done, err := false, error(nil)
		for !done && err == nil && ctx.Err() == nil {
			done, err = m.Align(membersOf(log.Image(), address), reachable)
		}
		switch {
		case err == nil:
			logged = ""
		case err.Error() != logged: // retried
			logged = err.Error()
			m.o.Logger.Warn("raft configuration not changed yet", "error", err)
		}
	}
}

// leadsWithMembers reports whether this node leads the log, and its image has all members. A new leader has yet to apply what is committed,
// and the first one has yet to record the founders.
func leadsWithMembers(ctx context.Context, log MetadataLog) bool {
	st := log.Status()
	return st.Role == metalog.RoleLeader && log.WaitApplied(ctx, st.Commit-1) == nil && log.Image().Cluster().ID != ""
}

// membersOf returns the Raft members for an image.
func membersOf(im *metadata.Image, address func(im *metadata.Image, node int32) string) []Member {
	var all []Member
	for n := range im.Nodes() {
		m := Member{NodeID: n.ID, DiskID: n.DiskID, Address: address(im, n.ID)}
		for _, v := range im.Voters() {
			m.Voter = m.Voter || v == n.Member()
		}
		all = append(all, m)
	}
	return all
}
