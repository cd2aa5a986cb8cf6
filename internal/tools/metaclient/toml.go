package metaclient

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// readTOML decodes a file into a struct, and returns the keys for which the struct has no field. empty is set if
// the file has only comments and blank lines.
func readTOML(path string, into any) (unknown []string, empty bool, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, false, err
	}
	unknown, err = decodeTOML(path, text, into)
	return unknown, textfile.OnlyComments(text), err
}

// warnOfEmpty says that a file has no settings. It is valid, but the command that should have written it may have failed.
func warnOfEmpty(app *cli.App, path string) { app.Hintf("warning: %s has no settings", path) }

func decodeTOML(path string, text []byte, into any) (unknown []string, err error) {
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(into)
	if missing, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		for i := range missing.Errors {
			unknown = append(unknown, strings.Join(missing.Errors[i].Key(), "."))
		}
		return unknown, nil
	}
	if at, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := at.Position()
		return nil, fmt.Errorf("%s:%d: %w%s", path, line, err, textfile.Lookalike(text, line))
	}
	return nil, err
}
