package kafkaserver

import "sync"

// lockWithCond is a mutex with a condition variable.
type lockWithCond struct {
	sync.Mutex
	cond sync.Cond
}

func (l *lockWithCond) init() { l.cond.L = &l.Mutex }

// Wait waits for Broadcast. The caller holds the lock.
func (l *lockWithCond) Wait() { l.cond.Wait() }

// Broadcast wakes all waiters.
func (l *lockWithCond) Broadcast() { l.cond.Broadcast() }
