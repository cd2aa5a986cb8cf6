package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/registry"
)

// encoding is the schema of keys or of values.
type encoding struct {
	schema, message string
	encoder         registry.Encoder // nil without a schema
}

// readSchemas prepares the encoding of keys and values. The registry of a profile is not used unless a flag names a schema.
func (o *produceOptions) readSchemas(ctx context.Context, app *cli.App) error {
	key, value := &o.keyEncoding, &o.valueEncoding
	switch none := key.schema == "" && value.schema == ""; {
	case key.message != "" && key.schema == "", value.message != "" && value.schema == "", none && o.registry != registry.Options{}:
		return cli.Usagef("--registry and --message need --schema, and --key-message needs --key-schema")
	case none:
		return nil
	}
	schemas, err := openRegistry(app, o.registry, "--schema and --key-schema")
	if err != nil {
		return err
	}
	defer schemas.Close()
	for _, e := range []*encoding{key, value} {
		if e.schema != "" && err == nil {
			e.encoder, err = schemas.Encoder(ctx, e.schema)
		}
	}
	return err
}

// encode replaces the JSON of a key or value. line is the record's JSON line, or nil. Null stays null.
func (e *encoding) encode(r *kgo.Record, name string, data *[]byte, line *object) (err error) {
	if e.encoder == nil || *data == nil {
		return nil
	}
	var original registry.Schema
	if line != nil && line.fields[name+"Decoded"] != nil {
		*data = line.fields[name+"Decoded"]
		line.get(name+"Schema", &original, "an object")
		err = line.err
	}
	if hasLoneSurrogate(*data) {
		err = errors.New("it has half of a surrogate pair, which UTF-8 cannot hold")
	}
	if err == nil {
		*data, err = e.encoder(*data, cmp.Or(e.message, original.Message))
	}
	if err != nil {
		return fmt.Errorf("encode the %s: %w", name, err)
	}
	r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == registry.HeaderOf(name) }) // it would override the prefix
	return nil
}
