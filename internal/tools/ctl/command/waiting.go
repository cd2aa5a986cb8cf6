package command

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	// LookInterval is the interval at which a command that waits for records checks whether the cluster responds.
	LookInterval = time.Second
	// silentAfter is how long the cluster may be unresponsive before a warning is printed. A long poll takes half a second.
	silentAfter = 3 * time.Second
	// silentAtMost applies instead while no request has failed, because a broker may be slow or a group may be rebalancing.
	silentAtMost = 15 * time.Second
)

// Waiting reports on standard error when the cluster stops responding to a command that follows it, and when it responds again.
type Waiting struct {
	App     *cli.App
	Contact *metaclient.Contact
	Silent  bool
}

func (w *Waiting) Look() {
	d, cause := w.Contact.Silence()
	silent := d >= silentAtMost || d >= silentAfter && cause != ""
	if silent == w.Silent {
		return
	}
	w.Silent = silent
	if !silent {
		w.App.Hintf("the cluster answers again")
		return
	}
	if cause == "" {
		cause = "no error so far"
	}
	w.App.Hintf("the cluster has not answered for %s (%s); waiting for it, press Ctrl-C to stop", d.Round(time.Second), cause)
}

// Err returns the error of a command that has waited for patience without a record. last is the last reported error and may be nil.
func (w *Waiting) Err(what string, patience time.Duration, last error) error {
	_, cause := w.Contact.Silence()
	switch {
	case cause != "":
		last = errors.New(cause)
	case last == nil:
		last = errors.New("no record for " + patience.String())
	}
	return &cli.Error{Code: cli.ExitUnreachable, What: what, Err: last, Next: "chronikctl status   (or a longer --timeout)"}
}
