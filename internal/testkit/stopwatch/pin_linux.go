package stopwatch

import "golang.org/x/sys/unix"

// pin binds the calling thread to a processor. If that is not allowed, the thread watches whichever one it runs on.
func pin(processor int) {
	var set unix.CPUSet
	set.Set(processor)
	_ = unix.SchedSetaffinity(0, &set)
}
