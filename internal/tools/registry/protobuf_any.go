package registry

import (
	"errors"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// opaqueField holds the bytes of an Any whose type the schema does not import. It is not "value",
// because Protobuf's JSON uses that for the content of well-known types.
const opaqueField = "value_base64"

// anyResolver finds the types of a schema, and opaqueType for the content of any other Any.
type anyResolver struct{ *dynamicpb.Types }

func (r anyResolver) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if known, err := r.Types.FindMessageByURL(url); err == nil {
		return known, nil
	}
	descriptor, err := opaqueDescriptor()
	if err != nil {
		return nil, err
	}
	return opaqueType{dynamicpb.NewMessageType(descriptor)}, nil
}

var opaqueDescriptor = sync.OnceValues(func() (protoreflect.MessageDescriptor, error) {
	field := &descriptorpb.FieldDescriptorProto{
		Name:   proto.String(opaqueField),
		Number: proto.Int32(1),
		Label:  descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
		Type:   descriptorpb.FieldDescriptorProto_TYPE_BYTES.Enum(),
	}
	message := &descriptorpb.DescriptorProto{Name: proto.String("Opaque"), Field: []*descriptorpb.FieldDescriptorProto{field}}
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name:        proto.String("opaque.proto"),
		MessageType: []*descriptorpb.DescriptorProto{message},
	}, nil)
	if err != nil {
		return nil, err
	}
	return file.Messages().Get(0), nil
})

// opaqueType is the type of opaqueMessage.
type opaqueType struct{ protoreflect.MessageType }

func (t opaqueType) New() protoreflect.Message {
	return opaqueMessage{dynamicpb.NewMessage(t.Descriptor())}
}

// opaqueMessage has one field, which is its whole binary form. The library converts it to and from
// JSON like any other message, at any depth.
type opaqueMessage struct{ *dynamicpb.Message }

func (m opaqueMessage) ProtoReflect() protoreflect.Message   { return m }
func (m opaqueMessage) Interface() protoreflect.ProtoMessage { return m }

func (m opaqueMessage) ProtoMethods() *protoiface.Methods {
	field := m.Descriptor().Fields().Get(0)
	return &protoiface.Methods{
		Flags: protoiface.SupportMarshalDeterministic,
		Marshal: func(in protoiface.MarshalInput) (protoiface.MarshalOutput, error) {
			if !m.Has(field) {
				return protoiface.MarshalOutput{}, errors.New("the schema does not import its type, so it needs " + opaqueField)
			}
			return protoiface.MarshalOutput{Buf: append(in.Buf, m.Get(field).Bytes()...)}, nil
		},
		Unmarshal: func(in protoiface.UnmarshalInput) (protoiface.UnmarshalOutput, error) {
			m.Set(field, protoreflect.ValueOfBytes(append([]byte{}, in.Buf...)))
			return protoiface.UnmarshalOutput{}, nil
		},
	}
}
