// Package crash kills a real server with SIGKILL repeatedly under load, and then compares the stored records, topics and offsets with what
// the server acknowledged.
//
// It takes a few seconds in `go test`. CHRONIK_KILLS=200 or CHRONIK_KILL_TIME=1h make it run longer. CHRONIK_SEED repeats
// the random choices of a run.
package crash
