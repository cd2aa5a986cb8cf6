package registry

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoCodec converts the messages of one file to Protobuf's JSON.
type protoCodec struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types
}

func (c *protoCodec) decode(f frame) (content, error) {
	indexes, payload, err := messageIndexes(f)
	if err != nil {
		return content{}, err
	}
	// The hidden entry type of a map is a nested message. A descriptor lists it and source text does not, so writers may count either way.
	candidates := slices.Compact([]protoreflect.MessageDescriptor{messageAt(c.file, indexes, true), messageAt(c.file, indexes, false)})
	var fits []content
	var firstErr error
	for _, message := range candidates {
		if message == nil {
			continue
		}
		doc, err := c.convert(message, payload)
		if err == nil {
			fits = append(fits, content{doc: doc, message: string(message.FullName())})
		}
		firstErr = cmp.Or(firstErr, err)
	}
	switch len(fits) {
	case 0:
		return content{}, cmp.Or(firstErr, fmt.Errorf("the schema has no message with the indexes %v", indexes))
	case 1:
		return fits[0], nil
	}
	for _, name := range f.messages {
		for _, fit := range fits {
			if fit.message == name || fit.message == string(c.file.Package())+"."+name {
				return fit, nil
			}
		}
	}
	first, second := fits[0], fits[1]
	if !bytes.Equal(first.doc, second.doc) {
		return content{}, fmt.Errorf("the indexes %v can mean %s or %s, and both fit; choose one with consume --message",
			indexes, first.message, second.message)
	}
	first.orMessage = second.message // encode writes the same indexes for the first
	return first, nil
}

func (c *protoCodec) encode(doc []byte, name string) ([]byte, error) {
	message := messageAt(c.file, []int{0}, true)
	if name != "" {
		message = nil
		for _, full := range []string{name, string(c.file.Package()) + "." + name} {
			if t, err := c.types.FindMessageByName(protoreflect.FullName(full)); err == nil && t.Descriptor().ParentFile() == c.file {
				message = t.Descriptor()
			}
		}
	}
	if message == nil {
		return nil, fmt.Errorf("the schema has no message %q", name)
	}
	m := dynamicpb.NewMessage(message)
	if err := (protojson.UnmarshalOptions{Resolver: anyResolver{c.types}, RecursionLimit: maxNesting + 1}).Unmarshal(doc, m); err != nil {
		return nil, fmt.Errorf("message %s: %w", message.FullName(), err)
	}
	var indexes []int
	for d := protoreflect.Descriptor(message); d.Parent() != nil; d = d.Parent() {
		indexes = slices.Insert(indexes, 0, d.Index())
	}
	prefix, err := new(sr.ConfluentHeader).AppendEncode(nil, 0, indexes)
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(prefix[5:], m) // without the id
}

// messageIndexes reads the path to the message in its file: a count and as many indexes, all zigzag varints. A count of 0 means [0].
func messageIndexes(f frame) (indexes []int, payload []byte, err error) {
	var wire sr.ConfluentHeader
	if payload = f.payload; f.inHeader {
		indexes, _, err = wire.DecodeIndex(f.indexes, maxNesting)
	} else {
		indexes, payload, err = wire.DecodeIndex(payload, maxNesting)
	}
	if err != nil {
		return nil, nil, errors.New("its message indexes are damaged")
	}
	return indexes, payload, nil
}

// messageAt returns nil if the indexes lead to no message, or to the entry type of a map.
func messageAt(file protoreflect.FileDescriptor, indexes []int, countEntries bool) protoreflect.MessageDescriptor {
	var message protoreflect.MessageDescriptor
	level := file.Messages()
	for _, index := range indexes {
		message = nil
		for i := 0; i < level.Len() && message == nil; i++ {
			if m := level.Get(i); countEntries || !m.IsMapEntry() {
				if index == 0 {
					message = m
				}
				index--
			}
		}
		if message == nil || message.IsMapEntry() {
			return nil
		}
		level = message.Messages()
	}
	return message
}

func (c *protoCodec) convert(message protoreflect.MessageDescriptor, payload []byte) ([]byte, error) {
	check := wireCheck{types: c.types}
	if err := check.message(message, payload, 0); err != nil {
		return nil, err
	}
	m := dynamicpb.NewMessage(message)
	if err := (proto.UnmarshalOptions{Resolver: c.types}).Unmarshal(payload, m); err != nil {
		return nil, err
	}
	doc, err := protojson.MarshalOptions{Resolver: anyResolver{c.types}, UseProtoNames: true, EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	return compact(doc) // the library varies its spaces on purpose
}
