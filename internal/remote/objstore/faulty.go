package objstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"
)

// ErrInjected is the error of a call whose request or answer Faulty has lost.
var ErrInjected = errors.New("injected fault of the store")

const maxHeld = 10_000 // requests that wait for Deliver; further ones are lost

// Fault is what happens to one call. The zero value lets it pass.
type Fault struct {
	Hang       bool          // the call waits until its context ends, or until the next Inject, whose plan then applies
	Delay      time.Duration // before the request arrives
	Err        error         // the request is lost, and the call returns this
	Late       bool          // the call fails, but a change happens at the next Deliver
	Repeat     bool          // a change happens now, and again at the next Deliver
	LoseAnswer bool          // the request is served, but the call fails
	Damage     bool          // one bit is flipped in the bytes that Put stores, or that a read returns
}

// Counts are the calls that a Faulty has received, and the bytes of those that were served.
type Counts struct {
	Calls                 map[Op]int
	Written, Read, Copied int64
}

// Faulty is a Store that injects faults into the calls of another one, and counts them.
type Faulty struct {
	inner Store

	mu       sync.Mutex // guards the fields below
	plan     func(op Op, name string) Fault
	replaced chan struct{} // closed when plan is replaced
	held     []func(context.Context) error
	counts   Counts
}

// NewFaulty returns a wrapper without faults.
func NewFaulty(inner Store) *Faulty {
	return &Faulty{inner: inner, replaced: make(chan struct{}), counts: Counts{Calls: map[Op]int{}}}
}

// Inner returns the store without the faults.
func (f *Faulty) Inner() Store { return f.inner }

// Inject sets the function that chooses the fault of each call; nil for none. Calls of plan never overlap, and must not use f.
func (f *Faulty) Inject(plan func(op Op, name string) Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.replaced)
	f.plan, f.replaced = plan, make(chan struct{})
}

// Always gives every call the same fault. An outage is Fault{Err: ErrInjected} or Fault{Hang: true}.
func (f *Faulty) Always(fault Fault) { f.Inject(func(Op, string) Fault { return fault }) }

// Heal ends all faults.
func (f *Faulty) Heal() { f.Inject(nil) }

// Deliver serves the late and repeated requests in their order, and returns their results.
func (f *Faulty) Deliver(ctx context.Context) []error {
	f.mu.Lock()
	held := f.held
	f.held = nil
	f.mu.Unlock()
	var results []error
	for _, request := range held {
		results = append(results, request(ctx))
	}
	return results
}

// Counts returns the counts so far.
func (f *Faulty) Counts() Counts {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.counts
	c.Calls = maps.Clone(c.Calls)
	return c
}

// choose counts a call and returns its fault when the request is due.
func (f *Faulty) choose(ctx context.Context, op Op, name string) (Fault, error) {
	for count := 1; ; count = 0 {
		var fault Fault
		f.mu.Lock()
		f.counts.Calls[op] += count
		if f.plan != nil {
			fault = f.plan(op, name)
		}
		replaced := f.replaced
		f.mu.Unlock()
		var due <-chan time.Time
		switch {
		case fault.Hang:
		case fault.Delay > 0:
			due, replaced = time.After(fault.Delay), nil
		default:
			return fault, fault.Err
		}
		select {
		case <-ctx.Done():
			return fault, ctx.Err()
		case <-due:
			return fault, fault.Err
		case <-replaced:
		}
	}
}

// call serves a request as its fault says. data is what it stores, if anything.
func (f *Faulty) call(ctx context.Context, op Op, name string, data []byte, request func(context.Context, []byte, Fault) error) error {
	fault, err := f.choose(ctx, op, name)
	if err != nil {
		return fmt.Errorf("%s %s/%s: %w", op, f, name, err)
	}
	if (fault.Late || fault.Repeat) && op.Changes() {
		kept := bytes.Clone(data)
		f.mu.Lock()
		if len(f.held) < maxHeld {
			f.held = append(f.held, func(ctx context.Context) error { return request(ctx, kept, fault) })
		}
		f.mu.Unlock()
	}
	if !fault.Late {
		err = request(ctx, data, fault)
	}
	if fault.Late || fault.LoseAnswer {
		return fmt.Errorf("%s %s/%s: %w", op, f, name, ErrInjected)
	}
	return err
}

// served adds n to a count of bytes unless the request has failed, and returns err.
func (f *Faulty) served(count *int64, n int64, err error) error {
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		*count += n
	}
	return err
}

func (fault Fault) damage(data []byte) {
	if fault.Damage && len(data) > 0 {
		data[len(data)/2] ^= 1
	}
}

// String implements Store.
func (f *Faulty) String() string { return f.inner.String() }

// Put implements Store.
func (f *Faulty) Put(ctx context.Context, name string, data []byte) error {
	return f.call(ctx, OpPut, name, data, func(ctx context.Context, data []byte, fault Fault) error {
		if fault.Damage {
			data = bytes.Clone(data)
			fault.damage(data)
		}
		return f.served(&f.counts.Written, int64(len(data)), f.inner.Put(ctx, name, data))
	})
}

// ReadAt implements Store.
func (f *Faulty) ReadAt(ctx context.Context, name string, dst []byte, offset int64) error {
	return f.call(ctx, OpReadAt, name, nil, func(ctx context.Context, _ []byte, fault Fault) error {
		defer fault.damage(dst)
		return f.served(&f.counts.Read, int64(len(dst)), f.inner.ReadAt(ctx, name, dst, offset))
	})
}

// Read implements Store.
func (f *Faulty) Read(ctx context.Context, name string, limit int64) (data []byte, v Version, err error) {
	err = f.call(ctx, OpRead, name, nil, func(ctx context.Context, _ []byte, fault Fault) (err error) {
		data, v, err = f.inner.Read(ctx, name, limit)
		fault.damage(data)
		return f.served(&f.counts.Read, int64(len(data)), err)
	})
	if err != nil {
		return nil, "", err
	}
	return data, v, nil
}

// Replace implements Store.
func (f *Faulty) Replace(ctx context.Context, name string, data []byte, old Version) (Version, error) {
	result := make(chan Version, 2) // of the call, and of its repetition
	err := f.call(ctx, OpReplace, name, data, func(ctx context.Context, data []byte, _ Fault) error {
		v, err := f.inner.Replace(ctx, name, data, old)
		if err == nil {
			result <- v
		}
		return f.served(&f.counts.Written, int64(len(data)), err)
	})
	if err != nil {
		return "", err
	}
	return <-result, nil
}

// List implements Store.
func (f *Faulty) List(ctx context.Context, folder, after string) (objects []Object, more bool, err error) {
	err = f.call(ctx, OpList, folder, nil, func(ctx context.Context, _ []byte, _ Fault) (err error) {
		objects, more, err = f.inner.List(ctx, folder, after)
		return err
	})
	if err != nil {
		return nil, false, err
	}
	return objects, more, nil
}

// Folders implements Store.
func (f *Faulty) Folders(ctx context.Context, folder string, limit int) (names []string, err error) {
	err = f.call(ctx, OpFolders, folder, nil, func(ctx context.Context, _ []byte, _ Fault) (err error) {
		names, err = f.inner.Folders(ctx, folder, limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

// Copy implements Store.
func (f *Faulty) Copy(ctx context.Context, name string, from Store, source string, size int64) error {
	if from == Store(f) {
		from = f.inner
	}
	return f.call(ctx, OpCopy, name, nil, func(ctx context.Context, _ []byte, _ Fault) error {
		return f.served(&f.counts.Copied, size, f.inner.Copy(ctx, name, from, source, size))
	})
}

// Delete implements Store.
func (f *Faulty) Delete(ctx context.Context, name string) error {
	return f.call(ctx, OpDelete, name, nil, func(ctx context.Context, _ []byte, _ Fault) error { return f.inner.Delete(ctx, name) })
}
