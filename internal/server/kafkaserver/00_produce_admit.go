package kafkaserver

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file contains the waits of a produce request before its batches are appended. Each kind of wait has
// one deadline for the whole request. Nothing is read from the connection meanwhile.

const (
	// roomPatience is how long a request waits for room in the WAL, before its batches get an error.
	roomPatience = 5 * time.Second
	roomRetry    = 5 * time.Millisecond
	// minTurnPatience is how long a request waits for its turns even if its timeout is shorter. Some
	// clients send a timeout of 0, which in Kafka does not limit a request with acks=1.
	minTurnPatience = time.Second
	// silentTurnPatience replaces it with acks=0, where the client cannot repeat what was refused.
	silentTurnPatience = 5 * time.Minute
)

// errNoTurn closes the connection of an idempotent producer whose batch was not admitted.
var errNoTurn = errors.New("a batch has waited for its turn until the request timed out")

// takeTurn waits until a batch of n bytes may be appended. It follows awaitRoom. The caller has to end the turn.
func (p *produceCall) takeTurn(r *replica.Replica, n int) (*replica.Turn, error) {
	for {
		turn, admitted := r.RequestTurn(&p.conn.writer, n, p.following)
		if admitted {
			return turn, nil
		}
		if err := p.awaitTurn(turn); err != nil {
			return nil, err
		}
		if _, err := p.checkRoom(r, n); err == nil {
			return turn, nil
		}
		turn.Cancel() // others have taken the room meanwhile
		if err := p.awaitRoom(r, n); err != nil {
			return nil, err
		}
	}
}

// awaitRoom waits for room in the WAL and for lagging followers. Delaying one producer costs less than
// making all producers retry.
func (p *produceCall) awaitRoom(r *replica.Replica, n int) error {
	again, err := p.checkRoom(r, n)
	if !again {
		return err
	}
	if p.roomDeadline.IsZero() {
		p.roomDeadline = time.Now().Add(roomPatience)
	}
	p.beginWait()
	defer p.endWait()
	for again && time.Now().Before(p.roomDeadline) && p.conn.ctx.Err() == nil {
		time.Sleep(roomRetry)
		again, err = p.checkRoom(r, n)
	}
	return err
}

// checkRoom returns why n bytes cannot be appended now, and whether waiting may help.
func (p *produceCall) checkRoom(r *replica.Replica, n int) (again bool, err error) {
	if err := p.s.deps.Store.Admit(n); err != nil {
		return errors.Is(err, partition.ErrWALFull), err
	}
	if err := r.Log().AdmitUncommitted(n); err != nil {
		// While too few replicas are in sync, nothing is committed, however long the request waits.
		return r.CheckEnough() == nil, err
	}
	return false, nil
}

// awaitTurn waits behind the other heavy writers, at most until the request's timeout.
func (p *produceCall) awaitTurn(turn *replica.Turn) error {
	patience := minTurnPatience
	if p.acks == 0 {
		patience = silentTurnPatience
	}
	deadline := p.began.Add(max(time.Duration(p.timeout)*time.Millisecond, patience))
	p.beginWait()
	defer p.endWait()
	return turn.Wait(p.conn.ctx, deadline)
}

// beginWait is called before the request waits to append.
func (p *produceCall) beginWait() {
	c := p.conn
	p.waitBegan = time.Now()
	c.admitting.Store(true)
	c.meter.BeginWait(p.waitBegan)
	// Many waiting connections could hold all the buffers that small requests need.
	frames := c.s.frameBudget
	if b := c.buf; b != nil && b.taken == c.s.chunkBudget && frames.hasRoom() && frames.try(b.cost) {
		b.taken.give(b.cost)
		b.taken = frames
		c.heldIn.Store(frames)
	}
}

// endWait ends that wait. The server has not read meanwhile, so the client was not idle.
func (p *produceCall) endWait() {
	c, now := p.conn, time.Now()
	p.waited += now.Sub(p.waitBegan)
	p.nowMs = p.s.deps.Clock.StampMs(now)
	c.meter.EndWait(now)
	c.lastActive.Store(c.s.now.Load())
	c.admitting.Store(false)
}
