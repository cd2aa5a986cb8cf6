package datadir

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	identityVersion = 1
	maxIdentity     = 4096 // maximum file size in bytes
)

// write writes a meta.properties file. Only that of the data directory itself has a boot counter.
func write(fsys vfs.FS, dir string, id Identity, boot bool) error {
	var b bytes.Buffer
	b.WriteString("# Identity of this directory. Chronik refuses to start if it does not match. Do not edit.\n")
	fmt.Fprintf(&b, "version=%d\ncluster.id=%s\nnode.id=%d\ndisk.id=%s\n", identityVersion, id.ClusterID, id.NodeID, id.DiskID)
	if id.Genesis != [32]byte{} {
		fmt.Fprintf(&b, "genesis=%x\n", id.Genesis)
	}
	if boot {
		fmt.Fprintf(&b, "boot=%d\n", id.Boot)
	}
	if err := vfs.WriteFileAtomic(fsys, filepath.Join(dir, IdentityFile), b.Bytes(), 0o600); err != nil {
		return fmt.Errorf("write identity: %w", err)
	}
	return nil
}

// ReadIdentity returns the identity of a data directory or one of its subdirectories. It returns fs.ErrNotExist if there is none, and
// ErrFormatVersion for unknown keys, which belong to a later version.
func ReadIdentity(fsys vfs.FS, dir string) (Identity, error) {
	path := filepath.Join(dir, IdentityFile)
	text, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return Identity{}, fmt.Errorf("read identity: %w", err)
	}
	id, err := parse(text)
	if err != nil {
		return Identity{}, fmt.Errorf("read identity %s: %w", path, err)
	}
	return id, nil
}

func parse(text []byte) (Identity, error) {
	var id Identity
	if len(text) > maxIdentity {
		return id, fmt.Errorf("%w: %d bytes", ErrIdentity, len(text))
	}
	var version uint64
	missing := map[string]bool{"version": true, "cluster.id": true, "node.id": true, "disk.id": true}
	for scan := bufio.NewScanner(bytes.NewReader(text)); scan.Scan(); {
		line := strings.TrimSpace(scan.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		var err error
		switch key {
		case "version":
			version, err = strconv.ParseUint(value, 10, 16)
		case "cluster.id":
			id.ClusterID = value
		case "node.id":
			var n int64
			n, err = strconv.ParseInt(value, 10, 32)
			id.NodeID = int32(n)
		case "disk.id":
			id.DiskID, err = uuid.Parse(value)
		case "genesis":
			var h []byte
			if h, err = hex.DecodeString(value); err == nil && len(h) != len(id.Genesis) {
				err = hex.ErrLength
			}
			copy(id.Genesis[:], h)
		case "boot":
			id.Boot, err = strconv.ParseUint(value, 10, 64)
		default:
			return id, fmt.Errorf("%w: key %q", ErrFormatVersion, key)
		}
		if err != nil || value == "" {
			return id, fmt.Errorf("%w: %s=%q cannot be read", ErrIdentity, key, value)
		}
		delete(missing, key)
	}
	if len(missing) > 0 {
		return id, fmt.Errorf("%w: no %s", ErrIdentity, strings.Join(slices.Sorted(maps.Keys(missing)), ", "))
	}
	if version != identityVersion {
		return id, fmt.Errorf("%w: %d, this version knows %d", ErrFormatVersion, version, identityVersion)
	}
	return id, nil
}
