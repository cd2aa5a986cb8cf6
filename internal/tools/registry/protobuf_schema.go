package registry

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	// Registries know google/type/*.proto, so schemas import these files without a reference.
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// rootFile is the name under which the schema itself is compiled.
const rootFile = "(schema)"

// confluentDecimal is the one type of Confluent's own that records contain.
const confluentDecimal = `syntax = "proto3"; package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`

func compileProtobuf(ctx context.Context, src *source) (codec, error) {
	texts := protoTexts{"confluent/type/decimal.proto": confluentDecimal, rootFile: src.Schema.Schema}
	for _, ref := range src.references {
		texts[ref.name] = ref.text
	}
	files, err := (&protocompile.Compiler{Resolver: texts}).Compile(ctx, rootFile)
	if err != nil {
		return nil, err
	}
	all := new(protoregistry.Files)
	if err := register(all, files[0]); err != nil {
		return nil, err
	}
	root, err := all.FindFileByPath(rootFile)
	return &protoCodec{file: root, types: dynamicpb.NewTypes(all)}, err
}

// register adds a file and its imports. Building them again frees the compiler's data, and checks them as the runtime library expects.
func register(all *protoregistry.Files, file protoreflect.FileDescriptor) error {
	if _, err := all.FindFileByPath(file.Path()); err == nil {
		return nil
	}
	for i := range file.Imports().Len() {
		if err := register(all, file.Imports().Get(i).FileDescriptor); err != nil {
			return err
		}
	}
	built, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(file), all)
	if err != nil {
		return err
	}
	return all.RegisterFile(built)
}

// protoTexts holds the files of a schema by name. Imports are never read from the disk.
type protoTexts map[string]string

// FindFileByPath returns an empty file for an unknown import, such as confluent/meta.proto. That is enough if it only declares options;
// otherwise the compiler names the missing type.
func (t protoTexts) FindFileByPath(path string) (protocompile.SearchResult, error) {
	text, found := t[path]
	if known, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil && (!found || strings.HasPrefix(path, "google/protobuf/")) {
		return protocompile.SearchResult{Proto: protodesc.ToFileDescriptorProto(known)}, nil
	}
	file, err := parseProto(path, text)
	if err != nil {
		return protocompile.SearchResult{}, fmt.Errorf("parse %s: %w", path, err)
	}
	file.Name = &path
	simplifyOptions(file.ProtoReflect())
	return protocompile.SearchResult{Proto: file}, nil
}

// parseProto reads source text, or a descriptor in base64, which is what some serializers register.
func parseProto(path, text string) (*descriptorpb.FileDescriptorProto, error) {
	if b, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := new(descriptorpb.FileDescriptorProto)
		return file, proto.Unmarshal(b, file)
	}
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(text), errs)
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, false, errs)
	if err != nil {
		return nil, err
	}
	return result.FileDescriptorProto(), nil
}

// simplifyOptions drops custom options, which do not affect decoding. It also applies "option map_entry = true", which the compiler refuses
// in source text, and which registries print for schemas that were registered as descriptors.
func simplifyOptions(m protoreflect.Message) {
	if f, ok := m.Interface().(*descriptorpb.FieldDescriptorProto); ok && f.JsonName == nil && f.Extendee == nil {
		f.JsonName = f.Name // descriptors may lack it. The compiler needs one, and the output does not use it.
	}
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.Name() == "uninterpreted_option":
			keepOptions(m, v.List())
		case field.Message() == nil:
		case field.IsList():
			for i := range v.List().Len() {
				simplifyOptions(v.List().Get(i).Message())
			}
		default:
			simplifyOptions(v.Message())
		}
		return true
	})
}

func keepOptions(options protoreflect.Message, list protoreflect.List) {
	kept := 0
	for i := range list.Len() {
		option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
		ofMessage, _ := options.Interface().(*descriptorpb.MessageOptions)
		switch {
		case len(option.Name) == 0 || slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension):
		case ofMessage != nil && option.Name[0].GetNamePart() == "map_entry":
			ofMessage.MapEntry = proto.Bool(option.GetIdentifierValue() == "true")
		default:
			list.Set(kept, list.Get(i))
			kept++
		}
	}
	list.Truncate(kept)
}
