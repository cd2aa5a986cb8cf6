package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"
)

// Encoder converts JSON, as Decode prints it, to a key or value. message names a Protobuf message; the default is the first.
type Encoder func(doc []byte, message string) ([]byte, error)

// Encoder reads a schema. name is its id, or a subject, whose latest version is used.
func (d *Decoder) Encoder(ctx context.Context, name string) (Encoder, error) {
	number, err := strconv.ParseUint(name, 10, 31)
	id := schemaID{number: int(number)}
	if err != nil {
		ctx, cancel := context.WithTimeout(ctx, d.client.Timeout)
		defer cancel()
		if _, err := d.client.get(ctx, fmt.Sprintf("subject %.200q", name), func() (sr.Schema, error) {
			s, err := d.client.api.SchemaByVersion(ctx, name, -1)
			id.number = s.ID
			return s.Schema, err
		}); err != nil {
			return nil, err
		}
	}
	schema, err := d.schema(ctx, id)
	if err != nil {
		return nil, err
	}
	return func(doc []byte, message string) ([]byte, error) {
		switch {
		case !utf8.Valid(doc) || !json.Valid(doc):
			return nil, errors.New("it is not one JSON value in UTF-8")
		case message != "" && schema.kind != sr.TypeProtobuf.String():
			return nil, fmt.Errorf("%s is not Protobuf, so it has no message %.200q", id, message)
		}
		payload, err := schema.encode(doc, message)
		if err == nil { // write nothing that cannot be read
			_, err = schema.decode(frame{payload: payload, messages: []string{message}})
		}
		if err != nil {
			return nil, undecodablef("it does not fit %s (%s): %v", id, schema.kind, err)
		}
		prefix, err := new(sr.ConfluentHeader).AppendEncode(nil, id.number, nil)
		return append(prefix, payload...), err
	}, nil
}
