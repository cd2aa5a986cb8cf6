package peer

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/certs"
)

// Member is a node and the disk with which it joined the cluster.
type Member = metadata.Voter

// ProtocolVersion is the version of the handshake and the frames.
const ProtocolVersion = 1

// StreamVersion is the version of the frames on replication streams that this build understands. Package
// replica describes them. Unlike ProtocolVersion, it may differ between two nodes.
const StreamVersion = 1

// Class is the purpose of a connection.
type Class uint8

// The connection classes.
const (
	ClassControl Class = 1 // metadata log, heartbeats, calls
	ClassLive    Class = 2 // replication of new records
	ClassCatchUp Class = 3 // replication of records that a follower has missed
	ClassInspect Class = 4 // nothing but the handshake: see Mesh.Inspect
)

func (c Class) String() string {
	switch c {
	case ClassControl:
		return "control"
	case ClassLive:
		return "live"
	case ClassCatchUp:
		return "catch-up"
	case ClassInspect:
		return "inspect"
	}
	return fmt.Sprintf("class(%d)", uint8(c))
}

// Hello identifies a process at the start of every connection.
type Hello struct {
	// ClusterID and Genesis are empty while Founding.
	ClusterID string   `json:"cluster,omitempty"`
	Genesis   [32]byte `json:"genesis"`
	Member    Member   `json:"member"`
	// Boot is the durable boot counter; Nonce identifies the process.
	Boot  uint64 `json:"boot"`
	Nonce uint64 `json:"nonce"`
	// Boots are the processes that have run on this disk, the current one last; see core.Consensus.Handshake.
	Boots []metalog.PeerBoot `json:"boots,omitempty"`
	// Superseded is set by the mesh once this process was refused with RefusedSuperseded. Only this proves that it has outlived the start
	// of a later process, so that the disk was copied or restored: a greeting without it may just have been delayed.
	Superseded bool `json:"superseded,omitempty"`
	// Version is the software version. It is informational.
	Version string `json:"version"`
	// MetadataMin and MetadataMax are the metadata versions that this process supports.
	MetadataMin int32 `json:"metadataMin"`
	MetadataMax int32 `json:"metadataMax"`
	// Founding is set while this process belongs to no cluster.
	Founding bool `json:"founding,omitempty"`
	// Endpoints are the addresses of a process that waits to join a cluster.
	Endpoints []metadata.Endpoint `json:"endpoints,omitempty"`
	// FreeBytes and TotalBytes describe the disk of such a process when it began to wait. They are 0 if unknown.
	FreeBytes  int64 `json:"freeBytes,omitempty"`
	TotalBytes int64 `json:"totalBytes,omitempty"`
	// Address is the wal address of a member of a cluster, for nodes whose metadata does not have it yet.
	Address string `json:"address,omitempty"`
	// Offset is the end of the committed metadata log on this process. A process with a lower offset may have an outdated
	// list of members.
	Offset int64 `json:"offset,omitempty"`
	// TimeMs is the clock of the process that answers a handshake, in Unix milliseconds.
	TimeMs int64 `json:"timeMs,omitempty"`
	// Joins is the only cluster that a founding process accepts (H3), or "" for any.
	Joins string `json:"joins,omitempty"`
	// Marks is nil while Founding, and for a process of a release that cannot move.
	Marks *Marks `json:"marks,omitempty"`
	// DiskFull, StoreURL and Rack describe a process that waits to join; see controller.Applicant.
	DiskFull bool    `json:"diskFull,omitempty"`
	StoreURL *string `json:"storeUrl,omitempty"`
	Rack     *string `json:"rack,omitempty"`
	// StreamVersion is the StreamVersion of the process's build; 0 for builds that do not report one.
	StreamVersion int32 `json:"streamVersion,omitempty"`
}

// Marks show that a process runs on the original disk of its node, not on a copy that was taken while the node ran (H2).
type Marks struct {
	// Registered is the last registration of the disk in the process's own metadata.
	Registered Registration `json:"registered,omitzero"`
	// Stopped are the nonces of recent processes that have stopped cleanly on this disk.
	Stopped []uint64 `json:"stopped,omitempty"`
	// CheckpointMs is the last durable checkpoint of this disk.
	CheckpointMs int64 `json:"checkpointMs,omitempty"`
	// Others are the last checkpoints of other disks that the process knows, for nodes that have missed them.
	Others []Checkpoint `json:"others,omitempty"`
	// MovedFrom is the wal address from which the operator says that the original disk has moved.
	MovedFrom string `json:"movedFrom,omitempty"`
}

// Checkpoint is a checkpoint of a disk, as reported by the process with the boot counter Boot.
type Checkpoint struct {
	Member Member `json:"member"`
	Boot   uint64 `json:"boot"`
	TimeMs int64  `json:"timeMs"`
}

// Registration is a process that has registered as a broker.
type Registration struct {
	Epoch   int64  `json:"epoch"`
	Nonce   uint64 `json:"nonce"`
	Address string `json:"address"` // of its wal port
}

const (
	handshakeMagic   = "CHRP"
	handshakeTimeout = 3 * time.Second
	handshakeHeader  = 4 + 2 + 4 + 4 // magic, version, length, crc32c
	maxHandshake     = 64 << 10
	maxHandshakes    = 64 // concurrent inbound handshakes
	maxHelloBoots    = 64
)

// greeting is the message that each side sends in the handshake. The dialer sets Want and Class, the acceptor Refusal.
type greeting struct {
	Hello   Hello    `json:"hello"`
	Want    int32    `json:"want"`
	Class   Class    `json:"class,omitempty"`
	Refusal *Refusal `json:"refusal,omitempty"`
}

func writeGreeting(w io.Writer, g *greeting) error {
	body, err := json.Marshal(g)
	if err != nil {
		return fmt.Errorf("encode handshake: %w", err)
	}
	b := make([]byte, 0, handshakeHeader+len(body))
	b = append(b, handshakeMagic...)
	b = binary.BigEndian.AppendUint16(b, ProtocolVersion)
	b = binary.BigEndian.AppendUint32(b, uint32(len(body)))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(body, castagnoli))
	if _, err := w.Write(append(b, body...)); err != nil {
		return fmt.Errorf("write handshake: %w", err)
	}
	return nil
}

// readGreeting reads the other side's greeting. A different protocol version is returned as a *Refusal.
func readGreeting(r io.Reader) (*greeting, error) {
	var head [handshakeHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("read handshake: %w", err)
	}
	if string(head[:4]) != handshakeMagic {
		return nil, fmt.Errorf("read handshake: %w: not a Chronik node", ErrMalformed)
	}
	n := binary.BigEndian.Uint32(head[6:])
	if n > maxHandshake {
		return nil, fmt.Errorf("read handshake: %w: %d bytes", ErrMalformed, n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, fmt.Errorf("read handshake: %w", err)
	}
	// Check the version only after reading the whole body: closing a connection with unread bytes would reset it and lose the answer.
	if v := binary.BigEndian.Uint16(head[4:]); v != ProtocolVersion {
		return nil, &Refusal{Code: RefusedVersion, Text: fmt.Sprintf("it uses protocol version %d, this node uses %d", v, ProtocolVersion)}
	}
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(head[10:]) {
		return nil, fmt.Errorf("read handshake: %w: checksum", ErrMalformed)
	}
	g := &greeting{}
	if err := json.Unmarshal(body, g); err != nil {
		return nil, fmt.Errorf("read handshake: %w: %w", ErrMalformed, err)
	}
	if len(g.Hello.Boots) > maxHelloBoots {
		return nil, fmt.Errorf("read handshake: %w: %d boots", ErrMalformed, len(g.Hello.Boots))
	}
	return g, nil
}

// check returns the reason why the two processes must not communicate, or nil.
func check(own, other *Hello) *Refusal {
	refuse := func(c RefusalCode, format string, args ...any) *Refusal {
		return &Refusal{Code: c, Text: fmt.Sprintf(format, args...)}
	}
	switch {
	case other.Nonce == 0 || other.Member.DiskID.IsZero():
		return refuse(RefusedIdentity, "its nonce or disk id is missing")
	case other.Member.NodeID == own.Member.NodeID:
		return refuse(RefusedNode, "it also has node id %d", own.Member.NodeID)
	case other.Member.DiskID == own.Member.DiskID:
		return refuse(RefusedDisk, "it has a copy of the disk %s", own.Member.DiskID)
	case own.Founding || other.Founding:
		return nil // only founding methods are possible, and they compare the clusters themselves
	case other.ClusterID != own.ClusterID:
		return refuse(RefusedCluster, "it belongs to cluster %q, this node belongs to %q", other.ClusterID, own.ClusterID)
	case other.Genesis != own.Genesis:
		return refuse(RefusedGenesis, "it has another genesis for cluster %q", own.ClusterID)
	case other.MetadataMin > own.MetadataMax || own.MetadataMin > other.MetadataMax:
		return refuse(RefusedMetadata, "it supports metadata versions %d to %d, this node %d to %d", other.MetadataMin, other.MetadataMax, own.MetadataMin, own.MetadataMax)
	}
	return nil
}

// verifyNode checks that the certificate on an encrypted connection belongs to the node that sent the Hello. It returns nil or a *Refusal.
func verifyNode(conn net.Conn, other *Hello) error {
	if err := certs.VerifyNode(conn, other.Member.NodeID); err != nil {
		return &Refusal{Code: RefusedIdentity, Text: err.Error()}
	}
	return nil
}

// dialHandshake performs the dialer's side of the handshake. It returns the Hello of this process and that of the other one.
func (m *Mesh) dialHandshake(conn net.Conn, address string, want int32, class Class) (*Hello, *Hello, error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, nil, err
	}
	own := m.o.Hello()
	own.Superseded = m.superseded.Load()
	if err := writeGreeting(conn, &greeting{Hello: own, Want: want, Class: class}); err != nil {
		return nil, nil, err
	}
	g, err := readGreeting(conn)
	if err != nil {
		return nil, nil, err
	}
	if err := verifyNode(conn, &g.Hello); err != nil {
		return nil, nil, err
	}
	if g.Refusal != nil {
		g.Refusal.Remote = true
		if g.Refusal.Code == RefusedSuperseded {
			m.superseded.Store(true)
		}
		return nil, &g.Hello, g.Refusal
	}
	if g.Hello.Member.NodeID != want {
		return nil, &g.Hello, &Refusal{Code: RefusedNode, Text: fmt.Sprintf("it is node %d", g.Hello.Member.NodeID)}
	}
	if r := m.judge(&own, &g.Hello); r != nil {
		return nil, &g.Hello, r
	}
	if err := m.checkRelease(&own, &g.Hello, address); err != nil {
		return nil, &g.Hello, err
	}
	return &own, &g.Hello, conn.SetDeadline(time.Time{})
}

// answer performs the acceptor's side of the handshake.
func (m *Mesh) answer(conn net.Conn) (own, other *Hello, class Class, err error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, nil, 0, err
	}
	g, err := readGreeting(conn)
	if err == nil {
		err = verifyNode(conn, &g.Hello)
	}
	self := m.o.Hello()
	self.TimeMs = cmp.Or(self.TimeMs, time.Now().UnixMilli())
	reply := &greeting{Hello: self}
	var refusal *Refusal
	switch {
	case asRefusal(err, &refusal):
		reply.Refusal = refusal
		_ = writeGreeting(conn, reply) // best effort: the refusal is returned
		return nil, nil, 0, refusal
	case err != nil:
		return nil, nil, 0, err
	case g.Class == ClassInspect:
		return &self, &g.Hello, g.Class, writeGreeting(conn, reply)
	case g.Want != self.Member.NodeID:
		refusal = &Refusal{Code: RefusedNode, Text: fmt.Sprintf("the connection is for node %d, this is node %d", g.Want, self.Member.NodeID)}
	case g.Class < ClassControl || g.Class > ClassCatchUp:
		refusal = &Refusal{Code: RefusedClass, Text: fmt.Sprintf("unknown connection class %s", g.Class)}
	case g.Class != ClassControl && (self.Founding || g.Hello.Founding):
		refusal = &Refusal{Code: RefusedClass, Text: "no replication before the cluster is founded"}
	default:
		refusal = m.judge(&self, &g.Hello)
	}
	reply.Refusal = refusal
	if err := writeGreeting(conn, reply); err != nil {
		return nil, nil, 0, err
	}
	if refusal != nil {
		return nil, &g.Hello, 0, refusal
	}
	return &self, &g.Hello, g.Class, conn.SetDeadline(time.Time{})
}

// judge applies the rules of this package, then those of Options.Admit.
func (m *Mesh) judge(own, other *Hello) *Refusal {
	if r := check(own, other); r != nil {
		return r
	}
	if m.o.Admit == nil || own.Founding || other.Founding {
		return nil
	}
	err := m.o.Admit(other)
	var r *Refusal
	if err != nil && !asRefusal(err, &r) {
		r = &Refusal{Code: RefusedIdentity, Text: err.Error()}
	}
	return r
}
