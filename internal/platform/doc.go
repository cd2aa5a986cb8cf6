// Package platform hides the differences between Unix and Windows that several packages of the tools meet.
//
// Concurrency: the package has no state.
//
// Files: platform_unix.go and platform_windows.go.
package platform
