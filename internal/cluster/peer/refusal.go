package peer

import (
	"errors"
	"fmt"
)

// The errors that callers of this package see wrap one of these.
var (
	// ErrUnreachable is returned when there is no connection. Nothing was sent.
	ErrUnreachable = errors.New("node is not reachable")
	// ErrBusy is returned when too many calls are queued here or running on the other node. The handler did not run.
	ErrBusy = errors.New("node is busy")
	// ErrUnknown is returned when a call was sent and its outcome is unknown.
	ErrUnknown = errors.New("outcome of the call unknown")
	// ErrRemote is returned when the handler on the other node returned an error.
	ErrRemote = errors.New("node returned an error")
	// ErrNoHandler is returned when the other node does not implement the method, or does not serve it at the moment.
	ErrNoHandler = errors.New("node does not serve the method")
	// ErrRefused is returned when the handshake was refused. The error is a *Refusal.
	ErrRefused = errors.New("handshake refused")
	// ErrMalformed is returned for invalid or too large messages.
	ErrMalformed = errors.New("malformed data from a node")
	// ErrClosed is returned after the mesh or the stream was closed.
	ErrClosed = errors.New("closed")
)

// RefusalCode is the reason why two processes must not communicate.
type RefusalCode uint8

// The refusal codes. They are part of the wire protocol and must never change.
const (
	RefusedVersion    RefusalCode = 1  // another protocol version
	RefusedCluster    RefusalCode = 2  // another cluster
	RefusedGenesis    RefusalCode = 3  // the same cluster id with other founders
	RefusedNode       RefusalCode = 4  // not the node that was dialed, or the same node id on both sides
	RefusedDisk       RefusalCode = 5  // the node is a member with another disk
	RefusedMetadata   RefusalCode = 6  // no common metadata version
	RefusedBoot       RefusalCode = 7  // the disk was restored to an older state
	RefusedClass      RefusalCode = 8  // a connection class that is unknown or not served at the moment
	RefusedIdentity   RefusalCode = 9  // any other problem with the identity
	RefusedRemoved    RefusalCode = 10 // the disk was a member, and was removed permanently
	RefusedSuperseded RefusalCode = 11 // a later process has run on the disk; see Hello.Superseded
	RefusedMoved      RefusalCode = 12 // at another address, and not known to have the original disk
	RefusedSnapshot   RefusalCode = 13 // the disk lacks a checkpoint of its last run
)

func (c RefusalCode) String() string {
	names := [...]string{"", "version", "cluster", "genesis", "node", "disk", "metadata version", "boot", "class", "identity", "removed", "superseded", "moved", "snapshot"}
	if int(c) < len(names) && c > 0 {
		return names[c]
	}
	return fmt.Sprintf("code %d", uint8(c))
}

// Refusal is the error of a handshake that was refused because of the identities of the two processes.
type Refusal struct {
	Code RefusalCode `json:"code"`
	Text string      `json:"text"`
	// Remote is set if the other side refused this one.
	Remote bool `json:"-"`
}

// Error implements error.
func (r *Refusal) Error() string {
	who := "this node refuses it"
	if r.Remote {
		who = "it refuses this node"
	}
	return fmt.Sprintf("%v: %s (%s): %s", ErrRefused, who, r.Code, r.Text)
}

// PossibleCopy reports whether the process may run on a copy of a running node's disk. An operator has to act, but the disk is not banned.
func (r *Refusal) PossibleCopy() bool { return r.Code == RefusedMoved || r.Code == RefusedSnapshot }

// Unwrap returns ErrRefused.
func (r *Refusal) Unwrap() error { return ErrRefused }

func asRefusal(err error, r **Refusal) bool { return err != nil && errors.As(err, r) }
