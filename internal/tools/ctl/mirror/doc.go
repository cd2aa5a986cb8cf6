// Package mirror implements `chronikctl mirror`, which copies another cluster at the same offsets. The rules X1 to X17 are in
// internal/remote/mirror/README.md.
//
// Files: mirror.go (the command and its shared flags), scope.go (which mirror and topics a command is about), create.go, status.go and
// status_text.go, verify.go, change.go (pause, resume, recopy, delete), cut_over.go (the wait that promote.go and failover.go share).
// hosted.go has what is different on Amazon MSK.
package mirror
