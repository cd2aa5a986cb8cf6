package founding

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// genesisVersion is the version of both files of founding.
const genesisVersion = 1

// Genesis describes the cluster as founded. It is the same on every founder and never changes.
type Genesis struct {
	Version   int       `json:"version"`
	ClusterID string    `json:"cluster"`
	FoundedMs int64     `json:"foundedMs"`
	Founders  []Founder `json:"founders"` // ordered by id
}

// Founder is one member of a genesis, with its addresses at the time of founding.
type Founder struct {
	NodeID int32     `json:"node"`
	DiskID uuid.UUID `json:"disk"`
	Kafka  string    `json:"kafka,omitempty"`
	WAL    string    `json:"wal,omitempty"`
	Raft   string    `json:"raft,omitempty"`
}

func (f *Founder) member() metadata.Voter { return metadata.Voter{NodeID: f.NodeID, DiskID: f.DiskID} }

// genesisOfOne returns the genesis of a cluster that a single node founded. It is not stored, because the identity contains all of it.
func genesisOfOne(id datadir.Identity) *Genesis {
	return &Genesis{Version: genesisVersion, ClusterID: id.ClusterID, Founders: []Founder{{NodeID: id.NodeID, DiskID: id.DiskID}}}
}

// Hash identifies a genesis by its cluster and members. Addresses are not included.
func (g *Genesis) Hash() [32]byte {
	b := append([]byte(g.ClusterID), 0)
	for _, f := range g.Founders {
		b = binary.BigEndian.AppendUint32(b, uint32(f.NodeID))
		b = append(b, f.DiskID[:]...)
	}
	return sha256.Sum256(b)
}

// Find returns the founder with the given node id, or nil.
func (g *Genesis) Find(nodeID int32) *Founder {
	for i := range g.Founders {
		if g.Founders[i].NodeID == nodeID {
			return &g.Founders[i]
		}
	}
	return nil
}

// Has reports whether a disk belongs to a founder.
func (g *Genesis) Has(m metadata.Voter) bool {
	f := g.Find(m.NodeID)
	return f != nil && f.DiskID == m.DiskID
}

// Log converts the genesis to the metadata log's type.
func (g *Genesis) Log() metalog.Genesis {
	l := metalog.Genesis{ClusterID: g.ClusterID, MetadataVersion: metadata.LatestVersion, TimestampMs: g.FoundedMs}
	if l.TimestampMs == 0 {
		l.TimestampMs = time.Now().UnixMilli() // a single node founds its cluster now; used only if the log is empty
	}
	for i := range g.Founders {
		l.Founders = append(l.Founders, g.Founders[i].member())
	}
	return l
}

// check returns an error if a genesis that was read or received is not valid.
func (g *Genesis) check() error {
	switch {
	case g.Version != genesisVersion:
		return fmt.Errorf("%w: genesis version %d, this version knows %d", datadir.ErrFormatVersion, g.Version, genesisVersion)
	case g.ClusterID == "" || len(g.Founders) == 0 || len(g.Founders) > maxFounders:
		return fmt.Errorf("%w: genesis of cluster %q with %d founders", datadir.ErrIdentity, g.ClusterID, len(g.Founders))
	}
	for i, f := range g.Founders {
		if f.DiskID.IsZero() || i > 0 && g.Founders[i-1].NodeID >= f.NodeID {
			return fmt.Errorf("%w: genesis of cluster %q: founder %d", datadir.ErrIdentity, g.ClusterID, f.NodeID)
		}
	}
	return nil
}

// listHash returns a hash of the ids and addresses of a list of founders.
func listHash(peers []config.Peer) string {
	sorted := slices.Clone(peers)
	slices.SortFunc(sorted, func(a, b config.Peer) int { return cmp.Compare(a.ID, b.ID) })
	h := sha256.New()
	for _, p := range sorted {
		fmt.Fprintf(h, "%d %q %q %q\n", p.ID, p.Kafka, p.WAL, p.Raft)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
