//go:build !linux

package reals3

import "syscall"

// endWithTest has no effect on this system.
func endWithTest() *syscall.SysProcAttr { return nil }
