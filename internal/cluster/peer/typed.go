package peer

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"
)

// Calls is the part of Mesh that carries calls.
type Calls interface {
	Handle(method Method, fn CallHandler)
	Call(ctx context.Context, node int32, method Method, payload []byte) ([]byte, error)
}

// RPC is both ends of a method with requests of type Q and answers of type A. Both are sent as JSON, except that a []byte is sent as it is.
//
// A call to this node is not encoded. Caller and Answer then share the memory of both messages, and Answer's error keeps its identity.
// From another node only the error's text arrives, in ErrRemote.
type RPC[Q, A any] struct {
	Method Method
	Mesh   Calls         // nil if there are no other nodes
	Self   int32         // this node
	Within time.Duration // bounds a call at both ends; 0 leaves that to the context
	Answer func(ctx context.Context, q Q) (A, error)
}

// Serve answers the calls of other nodes.
func (r RPC[Q, A]) Serve() {
	if r.Mesh != nil {
		r.Mesh.Handle(r.Method, Handler(func(ctx context.Context, _ *Hello, q Q) (A, error) { return r.Ask(ctx, r.Self, q) }))
	}
}

// Ask returns the answer of a node, which may be this one.
func (r RPC[Q, A]) Ask(ctx context.Context, node int32, q Q) (a A, err error) {
	if r.Within > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Within)
		defer cancel()
	}
	switch {
	case node == r.Self:
		return r.Answer(ctx, q)
	case r.Mesh == nil:
		return a, fmt.Errorf("%w: this node has no peers", ErrUnreachable)
	}
	return Ask[A](ctx, r.Mesh.Call, node, r.Method, q)
}

// Ask is the calling end of an RPC on its own, for another node. It returns the errors of call, such as Mesh.Call, unchanged, and
// ErrMalformed if the method ran and its answer cannot be read.
func Ask[A any](ctx context.Context, call func(context.Context, int32, Method, []byte) ([]byte, error), node int32, method Method, q any) (a A, err error) {
	payload, err := encode(q)
	if err == nil {
		payload, err = call(ctx, node, method, payload)
	}
	if err != nil {
		return a, err
	}
	return decode[A](payload)
}

// Handler is the serving end of an RPC on its own, for a method that needs to know its caller or answers other nodes differently.
func Handler[Q, A any](answer func(ctx context.Context, from *Hello, q Q) (A, error)) CallHandler {
	return func(ctx context.Context, from *Hello, payload []byte) ([]byte, error) {
		q, err := decode[Q](payload)
		if err != nil {
			return nil, err
		}
		a, err := answer(ctx, from, q)
		if err != nil {
			return nil, err
		}
		return encode(a)
	}
}

func encode(message any) ([]byte, error) {
	if raw, ok := message.([]byte); ok {
		return raw, nil
	}
	return json.Marshal(message)
}

// decode reads a message. If T is a pointer, null is read as a pointer to an empty message, so that another node cannot cause a panic.
func decode[T any](payload []byte) (none T, err error) {
	if raw, ok := any(payload).(T); ok {
		return raw, nil
	}
	var message T
	if err := json.Unmarshal(payload, &message); err != nil {
		return none, fmt.Errorf("%w: read %T: %w", ErrMalformed, none, err)
	}
	if v := reflect.ValueOf(&message).Elem(); v.Kind() == reflect.Pointer && v.IsNil() {
		v.Set(reflect.New(v.Type().Elem()))
	}
	return message, nil
}
