package metaclient

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// readTOML decodes a file into a struct, and returns the keys for which the struct has no field.
func readTOML(path string, into any) (unknown []string, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} { // byte order marks, which some editors write
		text = bytes.TrimPrefix(text, []byte(mark))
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
		return nil, fmt.Errorf("%s:%d: %w", path, line, err)
	}
	return nil, err
}
