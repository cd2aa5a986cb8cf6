package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Recover makes self the only Raft member and ensures that its next term is above term. The directory must not be in use. Recover can be
// repeated after a crash. The other members must be kept from voting by other means: they still count each other.
func Recover(dir string, self Member, term uint64) (err error) {
	self.Voter = true
	s, err := openStore(filepath.Join(dir, "raft.db"), func(error) {}) // errors are returned too
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	logger := newRaftLogger(slog.New(slog.DiscardHandler))
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, logger)
	if err != nil {
		return fmt.Errorf("open raft snapshots: %w", err)
	}
	config := raftConfig(self.serverID())
	config.Logger = logger
	_, transport := raft.NewInmemTransport("") // only encodes addresses
	alone := raft.Configuration{Servers: []raft.Server{{ID: self.serverID(), Address: encodeAddress(self)}}}
	has, err := s.founded(snapshots)
	switch {
	case err != nil:
		return fmt.Errorf("read raft state: %w", err)
	case has:
		err = raft.RecoverCluster(config, &recovered{newFSM(Options{Self: self, OnFatal: func(error) {}, OnClaim: func(Claim) {}}), self}, s, s, snapshots, transport, alone)
	default:
		err = s.found(config, transport, alone)
	}
	if err != nil {
		return fmt.Errorf("recover raft cluster: %w", err)
	}
	current, err := s.GetUint64(keyCurrentTerm)
	if err != nil || current >= term {
		return err
	}
	return s.SetUint64(keyCurrentTerm, term)
}

// recovered is the state machine whose snapshot has self as its only member.
type recovered struct {
	*fsm
	self Member
}

// Snapshot returns the state after the recovery.
func (r *recovered) Snapshot() (raft.FSMSnapshot, error) {
	return &snapshot{Version: commandVersion, Members: []Member{r.self}, Claim: r.current().claim}, nil
}
