package controller

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// finalizeHint is appended to the error message for a feature that needs a later metadata.version.
const finalizeHint = " When all nodes run the new release, run: chronikctl cluster upgrade --finalize"

// FinalizeVersion raises the metadata.version of the cluster, after which earlier builds can no longer run in it. It refuses unless every
// node answers and supports the version. With validateOnly it only checks that. It succeeds if the version is already finalized.
func (c *Controller) FinalizeVersion(ctx context.Context, version int32, validateOnly bool) error {
	if version < 0 || version > metadata.LatestVersion {
		return refuse(ErrInvalidVersion, "This release supports metadata.version 0 to %d, not %d.", metadata.LatestVersion, version)
	}
	if err := c.propose(ctx, "finalize version", func(*draft) error { return nil }); err != nil { // until this node has the latest image
		return err
	}
	im := c.log.Image()
	if version > im.Cluster().MetadataVersion {
		for n := range im.Nodes() {
			if err := c.supports(ctx, im, n, version); err != nil {
				return err
			}
		}
	}
	if validateOnly {
		return checkRaise(im, version)
	}
	err := c.propose(ctx, "finalize version", func(d *draft) error {
		if err := checkRaise(d.image(), version); err != nil || version == d.image().Cluster().MetadataVersion {
			return err
		}
		return d.add(append([]metadata.Event{&metadata.VersionFinalized{MetadataVersion: version}}, replaceDigests(d.image(), version)...)...)
	})
	if err == nil && im.Cluster().MetadataVersion < metadata.EffectiveSettingsVersion && version >= metadata.EffectiveSettingsVersion {
		c.warnOfDeferred()
	}
	return err
}

func checkRaise(im *metadata.Image, version int32) error {
	if now := im.Cluster().MetadataVersion; version < now {
		return refuse(ErrInvalidVersion, "metadata.version %d is finalized and cannot be lowered.", now)
	}
	return nil
}

// supports returns an error if a node does not answer, or runs a build that does not support the version.
func (c *Controller) supports(ctx context.Context, im *metadata.Image, n *metadata.Node, version int32) error {
	if n.ID == c.nodeID {
		return nil
	}
	endpoints := EndpointsOf(im, n)
	i := slices.IndexFunc(endpoints, func(e metadata.Endpoint) bool { return e.Listener == metadata.ListenerWAL })
	if i < 0 || c.inspect == nil {
		return refuse(ErrNodeUnreachable, "The release of node %d is unknown. Start the node.", n.ID)
	}
	address := net.JoinHostPort(endpoints[i].Host, strconv.Itoa(int(endpoints[i].Port)))
	a, err := c.inspect(ctx, n.ID, address)
	switch {
	case err != nil:
		return refuse(ErrNodeUnreachable, "Node %d does not answer at %s: %v. Start the node.", n.ID, address, err)
	case a.MetadataVersion < version:
		return refuse(ErrInvalidVersion, "Node %d runs release %s, which supports metadata.version %d at most. Upgrade the node first.", n.ID, a.Version, a.MetadataVersion)
	}
	return nil
}
