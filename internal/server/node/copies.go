package node

import "github.com/chronik-io/chronik/internal/remote/copies"

// buildCopies lets damaged leaders look for their offsets in the store, in backups and on the sources of
// mirrors. It needs the mirrors and the uploads.
func (n *Node) buildCopies() {
	finder := &copies.Finder{Image: n.meta.Image, SourceOffsets: copies.OffsetsFrom(n.mirrors.sources),
		ReportLoss: n.client.ReportMirrorDiscard, Logger: n.logger}
	if n.remote.objects != nil {
		finder.Store = n.remote.objects
		finder.Owner = n.remote.owner
		finder.CheckRetention = n.remote.uploads.Check
	}
	n.replicas.OnElsewhere(finder)
}
