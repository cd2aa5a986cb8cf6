// Package stopwatch measures in tests how long something takes, without the time in which the machine did not run the
// process. A test of a time limit then fails because of the code and not because of a busy host.
package stopwatch
