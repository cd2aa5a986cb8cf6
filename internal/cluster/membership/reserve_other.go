//go:build !linux

package membership

// reserve does nothing: only Linux can allocate the blocks of an existing file without changing its content.
func reserve(string, int64) error { return nil }
