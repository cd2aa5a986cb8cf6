//go:build !linux

package resources

import "errors"

// CoalesceTimers is only available on Linux.
func CoalesceTimers() error { return errors.ErrUnsupported }
