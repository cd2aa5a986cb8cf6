package share

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/replica"
)

// Errors of this package. Those of packages queue, replica and partition are returned too.
var (
	// ErrSessionNotFound is returned for a request that continues a session which this node does not have.
	ErrSessionNotFound = errors.New("share session not found")
	// ErrSessionEpoch is returned for a request that is not the next one of its session.
	ErrSessionEpoch = errors.New("invalid share session epoch")
	// ErrSessionLimit is returned if the node has no room for a session, or for its partitions.
	ErrSessionLimit = errors.New("share session limit reached")
	// ErrInvalidRequest is returned for a request without a valid group or member, and for
	// acknowledgements in the request that opens a session.
	ErrInvalidRequest = errors.New("invalid share request")
	// ErrUnknownTopic is returned for a topic that does not exist or is in the trash.
	ErrUnknownTopic = errors.New("unknown topic id")
	// ErrUnknownPartition is returned for a partition that the topic does not have, or that the
	// group has never been assigned.
	ErrUnknownPartition = errors.New("unknown share partition")
	// ErrPartitionLimit is returned if the node has no room for another share partition.
	ErrPartitionLimit = errors.New("too many share partitions on this node")
	// ErrLoad is returned if the state of a share partition cannot be loaded, and retries will not help.
	ErrLoad = errors.New("cannot load the share partition")
	// ErrStore is returned while records that only the store has cannot be read (S13).
	ErrStore = errors.New("cannot read the stored records")
	// ErrTimeout is returned for acknowledgements that were not stored in time. They stay in
	// effect on this leader, which keeps trying to store them.
	ErrTimeout = errors.New("the share coordinator has not stored the acknowledgements yet")
)

var (
	// errReload closes a share partition that the next fetch may load again.
	errReload  = fmt.Errorf("%w: the share partition was reset or has a new leader epoch", replica.ErrNotLeader)
	errNoState = fmt.Errorf("%w: the group has no state for it", ErrUnknownPartition)
)
