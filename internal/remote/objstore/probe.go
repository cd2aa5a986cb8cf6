package objstore

import (
	"context"
	"errors"
	"fmt"
)

const (
	maxProbeBytes = 1 << 10
	// probeRounds is how often a store must fail the probe. A late request of an interrupted call can make a sound one fail it.
	probeRounds = 3
)

// Probe returns ErrNoConditions if a store refuses or ignores the conditions of Replace, which S6 depends on. It writes and deletes the
// object name, which nobody else may use meanwhile. An interrupted call leaves it behind, until the next call with that name.
func Probe(ctx context.Context, s Store, name string) error {
	err := probe(ctx, s, name)
	for round := 1; round < probeRounds && errors.Is(err, ErrNoConditions); round++ {
		err = probe(ctx, s, name)
	}
	if err != nil && !errors.Is(err, ErrNoConditions) {
		return err
	}
	if removal := s.Delete(ctx, name); err == nil {
		return removal
	}
	return err
}

func probe(ctx context.Context, s Store, name string) error {
	_, left, err := s.Read(ctx, name, maxProbeBytes)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	first, err := s.Replace(ctx, name, []byte("probe 1\n"), left)
	if err == nil {
		_, err = s.Replace(ctx, name, []byte("probe 2\n"), first)
	}
	if errors.Is(err, ErrChanged) {
		return fmt.Errorf("%s: %w: it refuses a write whose condition holds; upgrade the server, or use another one", s, ErrNoConditions)
	}
	if err != nil {
		return err
	}
	for _, stale := range []struct {
		header  string
		version Version
	}{{"If-Match", first}, {"If-None-Match", ""}} {
		switch _, err := s.Replace(ctx, name, []byte("probe "+stale.header+"\n"), stale.version); {
		case err == nil:
			return fmt.Errorf("%s: %w: it ignores %s; upgrade the server, or use another one", s, ErrNoConditions, stale.header)
		case !errors.Is(err, ErrChanged):
			return err
		}
	}
	return nil
}
