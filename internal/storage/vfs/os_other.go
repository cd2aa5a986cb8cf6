//go:build !linux

package vfs

// dataSync syncs the whole file. On macOS, where fsync leaves the data in the disk's cache, package os uses F_FULLFSYNC.
func dataSync(f *osFile) error { return f.File.Sync() }

// syncRange does nothing, which is correct because it is only a hint.
func syncRange(*osFile, int64, int64) error { return nil }

func (*osFile) Evict(int64, int64) {}
