package reals3

import "syscall"

// endWithTest kills the server if the test ends without its cleanup, as it does at a timeout.
func endWithTest() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
