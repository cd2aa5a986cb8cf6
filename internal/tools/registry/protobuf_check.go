package registry

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
)

// messageBytes is the estimated size of an empty dynamic message.
const messageBytes = 192

// wireCheck walks a message before it is decoded. The library has no limit on memory, and its JSON leaves out unknown fields.
type wireCheck struct {
	types *dynamicpb.Types
	spent budget
}

func (c *wireCheck) message(m protoreflect.MessageDescriptor, b []byte, depth int) error {
	if depth > maxNesting {
		return fmt.Errorf("its messages are nested more than %d deep", maxNesting)
	}
	size := messageBytes
	for i := range m.Fields().Len() { // absent fields are printed too
		size += len(m.Fields().Get(i).Name())
	}
	if err := c.spent.spend(size); err != nil {
		return err
	}
	for rest := b; len(rest) > 0; {
		number, wire, n := protowire.ConsumeField(rest)
		if n < 0 {
			return fmt.Errorf("%s: %w", m.FullName(), protowire.ParseError(n))
		}
		_, _, tag := protowire.ConsumeTag(rest)
		if err := c.field(m, number, wire, rest[tag:n], depth); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if m.FullName() == "google.protobuf.Any" && len(b) > 0 {
		return c.any(b, depth)
	}
	return nil
}

func (c *wireCheck) field(m protoreflect.MessageDescriptor, number protowire.Number, wire protowire.Type, value []byte, depth int) error {
	field := m.Fields().ByNumber(number)
	if field == nil {
		extension, err := c.types.FindExtensionByNumber(m.FullName(), number)
		if err != nil {
			return fmt.Errorf("%s has no field %d", m.FullName(), number)
		}
		field = extension.TypeDescriptor()
	}
	switch want := wireType(field.Kind()); {
	case wire == protowire.BytesType && field.IsList() && want != protowire.BytesType && want != protowire.StartGroupType:
		return c.spent.spend(valueBytes * packedCount(value, want))
	case wire != want:
		return fmt.Errorf("field %s is not of type %s", field.FullName(), field.Kind())
	case field.Kind() == protoreflect.MessageKind:
		value, _ = protowire.ConsumeBytes(value)
	case field.Kind() == protoreflect.GroupKind:
		value, _ = protowire.ConsumeGroup(number, value)
	default:
		return c.spent.spend(valueBytes + len(value))
	}
	return c.message(field.Message(), value, depth+1)
}

func (c *wireCheck) any(b []byte, depth int) error {
	var packed anypb.Any
	if err := proto.Unmarshal(b, &packed); err != nil {
		return err
	}
	inner, err := c.types.FindMessageByURL(packed.TypeUrl)
	if err != nil { // it is printed as bytes, which are counted already
		return nil
	}
	return c.message(inner.Descriptor(), packed.Value, depth+1)
}

// packedCount returns an upper bound for the numbers in a packed field.
func packedCount(value []byte, wire protowire.Type) int {
	switch wire {
	case protowire.Fixed32Type:
		return len(value) / 4
	case protowire.Fixed64Type:
		return len(value) / 8
	}
	return len(value)
}

func wireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}
