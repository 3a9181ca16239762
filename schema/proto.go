package schema

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

type protoCodec struct {
	message protoreflect.MessageDescriptor
	json    protojson.UnmarshalOptions
}

// compileProto selects the message that is named like the event type, or else the first.
func compileProto(ctx context.Context, name, text, eventType string, open opener) (*protoCodec, error) {
	var opening sync.Mutex // imports are compiled concurrently
	resolver := protocompile.ResolverFunc(func(path string) (_ protocompile.SearchResult, err error) {
		opening.Lock()
		defer opening.Unlock()
		source := text
		if path != name {
			source, err = open(path)
		}
		if err == nil {
			err = checkProtoLimits(source)
		}
		return protocompile.SearchResult{Source: strings.NewReader(source)}, err
	})
	compiler := protocompile.Compiler{Resolver: withBuiltinImports(resolver)}
	files, err := compiler.Compile(ctx, name)
	if err != nil {
		return nil, err
	}
	messages := files[0].Messages()
	if messages.Len() == 0 {
		return nil, errors.New("the file defines no message")
	}
	message := cmp.Or(messages.ByName(protoreflect.FullName(eventType).Name()), messages.Get(0))
	return &protoCodec{message, protojson.UnmarshalOptions{Resolver: linker.ResolverFromFile(files[0])}}, nil
}

func (c *protoCodec) validate(payload []byte, isJSON bool) *InvalidError {
	_, invalid := c.decode(payload, isJSON)
	return invalid
}

func (c *protoCodec) decode(payload []byte, isJSON bool) (proto.Message, *InvalidError) {
	message := dynamicpb.NewMessage(c.message)
	if !isJSON {
		if err := (proto.UnmarshalOptions{RecursionLimit: MaxDepth, AllowPartial: true}).Unmarshal(payload, message); err != nil {
			return nil, invalidf("is not valid Protobuf binary data of at most %d levels", MaxDepth)
		}
		return message, checkProtoFields(message)
	}
	if invalid := checkJSON(payload); invalid != nil {
		return nil, invalid
	}
	if err := c.json.Unmarshal(payload, message); err != nil {
		return nil, c.locate(c.message, payload)
	}
	return message, nil
}

func (c *protoCodec) encode(dst, payload []byte, isJSON bool) ([]byte, *InvalidError) {
	message, invalid := c.decode(payload, isJSON)
	if invalid != nil {
		return nil, invalid
	}
	// The message's position in its file is a counted list, but [0] is a single zero.
	if c.message.Index() > 0 {
		dst = binary.AppendVarint(dst, 1)
	}
	dst = binary.AppendVarint(dst, int64(c.message.Index()))
	if !isJSON {
		return append(dst, payload...), nil
	}
	dst, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, message)
	if err != nil {
		return nil, invalidf("cannot be encoded as %s", c.message.FullName())
	}
	return dst, nil
}

// checkProtoFields finds missing and unknown fields. The decoder treats a field
// of the wrong wire type as unknown.
func checkProtoFields(m protoreflect.Message) *InvalidError {
	if unknown := m.GetUnknown(); len(unknown) > 0 {
		number, _, _ := protowire.ConsumeTag(unknown)
		return invalidf("field number %d is not in the schema, or has another type", number)
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if invalid := checkProtoField(m, fields.Get(i)); invalid != nil {
			return invalid.within(string(fields.Get(i).Name()))
		}
	}
	return nil
}

func checkProtoField(m protoreflect.Message, f protoreflect.FieldDescriptor) (invalid *InvalidError) {
	switch {
	case !m.Has(f) && f.Cardinality() == protoreflect.Required:
		return invalidf("is required")
	case !m.Has(f) || protoElement(f).Message() == nil:
	case f.IsMap():
		m.Get(f).Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			invalid = checkProtoFields(value.Message()).within(key.String())
			return invalid == nil
		})
	case f.IsList():
		for i, list := 0, m.Get(f).List(); i < list.Len() && invalid == nil; i++ {
			invalid = checkProtoFields(list.Get(i).Message()).within(strconv.Itoa(i))
		}
	default:
		return checkProtoFields(m.Get(f).Message())
	}
	return invalid
}

// protoElement returns the value field of a map, or else f.
func protoElement(f protoreflect.FieldDescriptor) protoreflect.FieldDescriptor {
	return cmp.Or(f.MapValue(), f)
}

func isWellKnown(m protoreflect.MessageDescriptor) bool {
	return m.FullName().Parent() == "google.protobuf"
}

// locate finds the field for which protojson refused a message. Its errors have no path.
func (c *protoCodec) locate(m protoreflect.MessageDescriptor, text []byte) *InvalidError {
	var object map[string]json.RawMessage
	if isWellKnown(m) || json.Unmarshal(text, &object) != nil || object == nil {
		return invalidf("is not a valid %s", m.FullName())
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		field := cmp.Or(m.Fields().ByJSONName(name), m.Fields().ByTextName(name))
		if field == nil {
			return invalidf("is not in the schema").within(name)
		}
		if invalid := c.locateInField(field, object[name]); invalid != nil {
			return invalid.within(name)
		}
	}
	for i := range m.RequiredNumbers().Len() {
		if f := m.Fields().ByNumber(m.RequiredNumbers().Get(i)); object[f.JSONName()] == nil && object[f.TextName()] == nil {
			return invalidf("is required").within(f.TextName())
		}
	}
	return invalidf("sets a field or oneof twice, or a required field to null")
}

func (c *protoCodec) locateInField(f protoreflect.FieldDescriptor, value json.RawMessage) *InvalidError {
	if m := protoElement(f).Message(); m != nil && string(value) != "null" {
		elements := protoElements(f, value)
		for _, path := range slices.Sorted(maps.Keys(elements)) {
			if c.json.Unmarshal(elements[path], dynamicpb.NewMessage(m)) != nil {
				invalid := c.locate(m, elements[path])
				invalid.Path = path + invalid.Path
				return invalid
			}
		}
	}
	partial := c.json
	partial.AllowPartial = true
	if partial.Unmarshal(fmt.Appendf(nil, "{%q:%s}", f.TextName(), value), dynamicpb.NewMessage(f.ContainingMessage())) != nil {
		return invalidf("is not a valid %s", protoTypeName(f))
	}
	return nil
}

// protoElements returns the values of a field by relative path, or none if it has the wrong shape.
func protoElements(f protoreflect.FieldDescriptor, value json.RawMessage) map[string]json.RawMessage {
	var list []json.RawMessage
	var entries map[string]json.RawMessage
	elements := map[string]json.RawMessage{}
	switch {
	case f.Cardinality() != protoreflect.Repeated:
		elements[""] = value
	case f.IsList() && json.Unmarshal(value, &list) == nil:
		for i, element := range list {
			elements[pointer(strconv.Itoa(i))] = element
		}
	case f.IsMap() && json.Unmarshal(value, &entries) == nil:
		for key, element := range entries {
			elements[pointer(key)] = element
		}
	}
	return elements
}

func protoTypeName(f protoreflect.FieldDescriptor) string {
	name := f.Kind().String()
	if m := f.Message(); m != nil && isWellKnown(m) {
		name = string(m.FullName())
	}
	switch {
	case f.IsMap():
		return "map<" + protoTypeName(f.MapKey()) + ", " + protoTypeName(f.MapValue()) + ">"
	case f.IsList():
		return "repeated " + name
	}
	return name
}
