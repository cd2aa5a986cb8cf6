package resources

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may end a sleep of this process. Go's own timers are no more precise on Linux.
const timerSlack = time.Millisecond

// CoalesceTimers lets the kernel combine the wake-ups of this process's threads, present and future.
//
// While any goroutine is in a system call, such as a sync of the WAL, Go's runtime polls every 20 microseconds. With the default slack of
// 50 microseconds, that takes about a fifth of a busy node's processor time on a virtual machine. Wake-ups by I/O are not delayed.
//
// It fails in builds with cgo, and where prctl is forbidden. The node then works as well, with more processor time.
func CoalesceTimers() error {
	if _, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0); errno != 0 {
		return errno
	}
	return nil
}
