package logreader

import (
	"context"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// RecentBase returns a stored image from which to follow the log. A node stores an image after
// each 8 MiB of entries, or the size of an image if that is more, and keeps the last two. So the
// rest of the log is short in a cluster of any age. RecentBase returns the newer image if at least
// n entries follow it, and else the older one.
func RecentBase(ctx context.Context, c *metaclient.Client, log metaclient.LogExtent, n int64) (*metaclient.BaseImage, error) {
	return recentBase(log.Extent, n, func(at int64) (*metaclient.BaseImage, error) {
		return baseOfLeader(ctx, c, log, at)
	})
}

// recentBase implements RecentBase. get returns the newest image at or below an offset.
func recentBase(log metaclient.Extent, n int64, get func(at int64) (*metaclient.BaseImage, error)) (*metaclient.BaseImage, error) {
	// For the last offset, the node would return its current image.
	newest, err := get(log.End - 2)
	if err != nil {
		return nil, err
	}
	offset := newest.Image.Offset()
	if offset < log.Start || log.End-1-offset >= n {
		return newest, nil
	}
	older, err := get(offset - 1)
	if err != nil && !Late(err) { // the node has no older image
		return newest, nil
	}
	return older, err
}

// OldestBase returns the image from which to read all of the log.
func OldestBase(ctx context.Context, c *metaclient.Client, log metaclient.LogExtent) (*metaclient.BaseImage, error) {
	return baseOfLeader(ctx, c, log, log.Start-1)
}

// baseOfLeader is like baseImage, but asks the leader of the log, so that other nodes cannot delay
// it. It begins at offset 0 only if the leader refuses, and not if the leader fails to answer.
func baseOfLeader(ctx context.Context, c *metaclient.Client, log metaclient.LogExtent, at int64) (*metaclient.BaseImage, error) {
	empty := &metaclient.BaseImage{Image: metadata.Empty()}
	if at < 0 {
		return empty, nil
	}
	b, err := c.GetImageOf(ctx, log.Leader, at)
	if err != nil && log.Start == 0 && ctx.Err() == nil && !Late(err) {
		return empty, nil
	}
	return b, err
}

// Late reports whether an error means that the cluster did not answer in time, so that another
// attempt may succeed.
func Late(err error) bool { return metaclient.Code(err) == cli.ExitUnreachable }
