package vfs

// The ways in which a file system can be unfit for a node's data.
const (
	riskCopyOnWrite = "it needs free space to overwrite a file, so a full disk stops the node instead of refusing appends"
	riskMemory      = "it is in memory, so its data is lost when the machine or the container stops"
	riskLayer       = "it is the layer of a container, so its data is lost when the container is removed: mount a volume"
	riskRemote      = "syncs and locks depend on another program or machine, so acknowledged records may be lost"
	riskForeign     = "it lacks the atomic renames or the permissions that a node relies on"
)

// risks has the file systems that are known to be unfit, by the names of Linux and macOS.
var risks = map[string]string{
	"apfs": riskCopyOnWrite, "bcachefs": riskCopyOnWrite, "btrfs": riskCopyOnWrite, "f2fs": riskCopyOnWrite, "nilfs2": riskCopyOnWrite, "zfs": riskCopyOnWrite,
	"ramfs": riskMemory, "tmpfs": riskMemory,
	"overlay": riskLayer,
	"9p":      riskRemote, "afpfs": riskRemote, "ceph": riskRemote, "cifs": riskRemote, "fakeowner": riskRemote, "fuse": riskRemote, "macfuse": riskRemote,
	"nfs": riskRemote, "smbfs": riskRemote, "vboxsf": riskRemote, "webdav": riskRemote,
	"exfat": riskForeign, "msdos": riskForeign,
}

// CopiesOnWrite reports whether the host's file system that has path is known to need free space to overwrite a file.
func CopiesOnWrite(path string) bool {
	_, risk, _ := Unfit(path)
	return risk == riskCopyOnWrite
}

// Unfit returns the kind of the host's file system that has path, and what a node risks on it. risk is "" unless one is known.
func Unfit(path string) (kind, risk string, err error) {
	kind, err = fileSystem(path)
	return kind, risks[kind], err
}
