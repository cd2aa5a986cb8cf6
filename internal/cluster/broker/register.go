package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	registerEvery    = 50 * time.Millisecond
	registerTimeout  = 2 * time.Second  // per attempt
	registerLogAfter = time.Second      // delay before the reason is logged
	registerLogEvery = 30 * time.Second // delay before the same reason is logged again
)

// Register registers this incarnation of the broker with the current controller, and returns when this node's own image shows it. Run must
// follow.
func (b *Broker) Register(ctx context.Context, r controller.Registration) error {
	loggedAt, logged := time.Now().Add(registerLogAfter-registerLogEvery), ""
	for {
		if self := b.o.Log.Image().Broker(b.o.NodeID); self != nil && self.Incarnation == b.o.Incarnation {
			b.heard.Store(b.clock())
			b.ran.Store(b.clock())
			return nil
		}
		attempt, cancel := context.WithTimeout(ctx, registerTimeout)
		err := b.o.Client.Register(attempt, r)
		cancel()
		if errors.Is(err, controller.ErrDuplicateBroker) {
			return fmt.Errorf("register broker: %w", err)
		}
		if err == nil {
			continue
		}
		why, never := b.waitsFor(err)
		if since := time.Since(loggedAt); since > registerLogEvery || logged != "" && why != logged && since > registerLogAfter {
			loggedAt, logged = time.Now(), why
			level := slog.LevelInfo
			if never {
				level = slog.LevelError
			}
			b.o.Logger.Log(ctx, level, "not in service yet", "node", b.o.NodeID, "waiting_for", why)
		}
		if pause.OrWake(ctx, registerEvery, b.changed) != nil {
			return fmt.Errorf("register broker: %w: %w", context.Cause(ctx), err)
		}
	}
}

// waitsFor describes what has to happen before this node can register, after an attempt has failed with err. never is set if an operator
// has to intervene, because a voter refuses the disk.
func (b *Broker) waitsFor(err error) (why string, never bool) {
	voters := b.o.Log.Status().Voters.Members
	var away []string
	up := 0
	for _, v := range voters {
		if v == b.o.Detector.o.Self {
			up++
			continue
		}
		var refusal *peer.Refusal
		switch p := b.o.Mesh.Peer(v.NodeID); {
		case p.Out && p.Hello.Member == v:
			up++
		case p.Out:
			away = append(away, fmt.Sprintf("node %d at %s runs on another disk", v.NodeID, p.Address))
		case errors.As(p.Err, &refusal) && refusal.Remote && (refusal.Code == peer.RefusedBoot || refusal.Code == peer.RefusedDisk):
			return fmt.Sprintf("an operator: node %d at %s refuses this node permanently: %s", v.NodeID, p.Address, refusal.Text), true
		case errors.As(p.Err, &refusal) && refusal.Remote && refusal.PossibleCopy():
			return fmt.Sprintf("an operator: node %d refuses this node: %s", v.NodeID, refusal.Text), true
		case errors.As(p.Err, &refusal):
			away = append(away, fmt.Sprintf("node %d at %s: %v", v.NodeID, p.Address, refusal))
		default:
			away = append(away, fmt.Sprintf("node %d at %s is not reachable", v.NodeID, p.Address))
		}
	}
	majority := len(voters)/2 + 1
	switch {
	case up < majority:
		return fmt.Sprintf("%d of %d voters to run: %s; start %d of them", majority, len(voters), strings.Join(away, ", "), majority-up), false
	case errors.Is(err, metalog.ErrNotController):
		return "a controller to be elected", false
	}
	return fmt.Sprintf("the controller, node %d: %v", b.o.Log.Status().Leader.NodeID, err), false
}
