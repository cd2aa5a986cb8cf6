package broker

import (
	"testing"
	"time"
)

// Two survivors that both start an election disrupt each other: the second candidate's term deposes the first, which has just won. It is
// random which of them notices the failure first, so the later one has to leave the election to the other for a while.
func TestAnElectionIsLeftToTheOtherSurvivor(t *testing.T) {
	dead := suspicion{Node: 1, Nonce: 7}
	var d inquiries
	if d.askedBefore(dead, 3) {
		t.Error("nobody has asked yet")
	}
	d.ask(dead, 2)
	if !d.askedBefore(dead, 3) {
		t.Error("node 2 has asked, and is to begin")
	}
	if d.askedBefore(dead, 2) {
		t.Error("node 2 waits for itself")
	}
	if d.askedBefore(suspicion{Node: 1, Nonce: 8}, 3) {
		t.Error("the question was about another process")
	}
	d.ask(suspicion{Node: 1, Nonce: 8}, 3)
	if d.askedBefore(suspicion{Node: 1, Nonce: 8}, 2) {
		t.Error("node 2 waits for node 3, which waits for it")
	}
	w := &leaderWatch{}
	now := time.Now()
	if w.yield(false, 5, now, electionWait) {
		t.Error("nobody else has begun")
	}
	if !w.yield(true, 5, now, electionWait) || !w.yield(true, 5, now.Add(electionWait-1), electionWait) {
		t.Error("another one has begun")
	}
	if w.yield(true, 5, now.Add(electionWait), electionWait) {
		t.Error("it has had its time")
	}
	if !w.yield(true, 6, now.Add(electionWait), electionWait) {
		t.Error("the next leader's end is another matter")
	}
}

// After a pause of this process all nodes appear silent. Only silence observed while this process was running counts.
func TestSilenceOfALeaderIsNotItsOwn(t *testing.T) {
	w := &leaderWatch{}
	now := time.Now()
	run := func(d time.Duration) {
		for end := now.Add(d); now.Before(end); {
			now = now.Add(watchEvery)
			w.tick(now)
		}
	}
	run(time.Minute)
	if w.silent(now, leaderSilence-time.Millisecond) {
		t.Error("it was heard")
	}
	if !w.silent(now, leaderSilence) {
		t.Error("nothing was heard, and this process has run")
	}
	now = now.Add(3 * time.Second)
	w.tick(now)
	if w.silent(now, 3*time.Second) {
		t.Error("this process has slept")
	}
	run(leaderSilence - watchEvery)
	if w.silent(now, 5*time.Second) {
		t.Error("it has not run for long enough since")
	}
	run(watchEvery)
	if !w.silent(now, 5*time.Second) {
		t.Error("it has run for long enough")
	}
}
