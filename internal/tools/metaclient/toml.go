package metaclient

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/chronik-io/chronik/internal/textfile"
)

// readTOML decodes a file into a struct, and returns the keys for which the struct has no field.
func readTOML(path string, into any) (unknown []string, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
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
