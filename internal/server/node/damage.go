package node

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// withHint adds recovery advice to a startup error that is caused by a corrupt data directory.
func (n *Node) withHint(err error) error {
	return damageHint(err, len(n.genesis.Founders) > 1)
}

func damageHint(err error, others bool) error {
	damage := false
	for _, is := range []error{wal.ErrCorrupt, metalog.ErrDamaged, partition.ErrCorrupt, membership.ErrCorrupt} {
		damage = damage || errors.Is(err, is)
	}
	switch {
	case !damage:
		return err
	case others:
		return fmt.Errorf("%w. No data was truncated. The other nodes continue, but the cluster may not tolerate another failure. They refuse an older copy of this directory, so "+
			"restore only the damaged files, from a copy made after the node last stopped: see docs/operations.md, Damage", err)
	}
	return fmt.Errorf("%w. No data was truncated. Copy the data directory, then restore all of it from a backup, or the damaged file from a copy made at the same time: "+
		"see docs/operations.md, Damage", err)
}
