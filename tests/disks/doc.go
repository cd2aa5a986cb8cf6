// Package disks runs real nodes on small file systems of their own, fills them and damages their files. Each test then checks that the
// operator has a way out.
//
// The tests need the permission to mount, and mkfs.ext4 and mkfs.btrfs. They run in the soak, and are skipped with -short.
package disks
