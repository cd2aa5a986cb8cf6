package statelog

import "context"

// Intercept makes the host call fn whenever it waits for its own end, and before it installs a term. It must be called before Run.
func (h *Host[M]) Intercept(fn func()) { h.ctx = intercepted{h.ctx, fn} }

type intercepted struct {
	context.Context
	fn func()
}

func (c intercepted) Done() <-chan struct{} {
	c.fn()
	return c.Context.Done()
}
