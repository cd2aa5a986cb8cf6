package command

import (
	"errors"
	"io/fs"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Partly returns an error with the exit code for a partial result, which the caller has already printed.
func Partly(err error) error {
	if err == nil {
		return nil
	}
	return &cli.Error{Code: cli.ExitPartial, What: "the output is incomplete", Err: err}
}

// PartlyFailed returns the error of a command that has printed the results of several items: 5 if some failed, code if all did.
func PartlyFailed(failed, all, code int) error {
	switch failed {
	case 0:
		return nil
	case all:
		return cli.SilentExit(code)
	}
	return cli.SilentExit(cli.ExitPartial)
}

func TailError(err error) error {
	if errors.Is(err, metaclient.ErrNoMetadataLog) {
		return &cli.Error{Code: cli.ExitFailed, What: err.Error()}
	}
	return err
}

// Unreadable adds the exit code to an error of reading a directory: 10 if the content is damaged, 1 if access or the arguments are wrong.
func Unreadable(what string, err error) error {
	var known *cli.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return err
	case errors.Is(err, fs.ErrPermission):
		return &cli.Error{Code: cli.ExitFailed, What: what, Err: err}
	}
	return &cli.Error{Code: cli.ExitNo, What: what, Err: err}
}
