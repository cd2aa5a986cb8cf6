package founding

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// toolConfig is the file in datadir.AddController that kafka-metadata-quorum.sh takes as its --command-config.
const toolConfig = "controller.properties"

// writeToolFiles describes this node in Kafka's formats, so that kafka-metadata-quorum.sh add-controller can admit it to a cluster. The tool
// reads the disk id from a meta.properties, which must not be the one of the data directory: a node that has that file is a member.
func (n *Node) writeToolFiles(cluster string) error {
	dir := filepath.Join(n.o.Dir, datadir.AddController)
	absolute, err := filepath.Abs(dir)
	if err == nil {
		err = n.o.FS.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("create %s: %w", dir, err)
	}
	quoted := strconv.QuoteToASCII(absolute) // Java's properties have the same escapes
	identity := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", cluster, n.o.NodeID, n.disk)
	config := fmt.Sprintf("process.roles=controller\nnode.id=%d\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://%s\nlog.dirs=%s\n",
		n.o.NodeID, n.o.Addresses.WAL, quoted[1:len(quoted)-1])
	for _, f := range [][2]string{{datadir.IdentityFile, identity}, {toolConfig, config}} {
		path := filepath.Join(dir, f[0])
		if err := vfs.WriteFileAtomic(n.o.FS, path, []byte(f[1]), 0o600); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
	}
	return nil
}

// dropToolFiles removes what writeToolFiles has written, if anything.
func (n *Node) dropToolFiles() error {
	dir := filepath.Join(n.o.Dir, datadir.AddController)
	if err := n.o.FS.RemoveAll(dir); err != nil {
		return fmt.Errorf("remove %s: %w", dir, err)
	}
	return nil
}
