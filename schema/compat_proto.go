package schema

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protoWidenings lists the types that can read every value of another type.
var protoWidenings = map[protoreflect.Kind][]protoreflect.Kind{
	protoreflect.Int32Kind:  {protoreflect.Int64Kind},
	protoreflect.Uint32Kind: {protoreflect.Int64Kind, protoreflect.Uint64Kind},
	protoreflect.Sint32Kind: {protoreflect.Sint64Kind},
}

// protoComparison covers the binary and the JSON form, for a reader that ignores unknown fields.
type protoComparison struct {
	*comparison
	seen map[[2]protoreflect.FullName]bool
}

func (c *comparison) proto(writer, reader *protoCodec) {
	protoComparison{c, map[[2]protoreflect.FullName]bool{}}.messages("", writer.message, reader.message)
}

func (c protoComparison) messages(path string, writer, reader protoreflect.MessageDescriptor) {
	pair := [2]protoreflect.FullName{writer.FullName(), reader.FullName()}
	if c.seen[pair] {
		return
	}
	c.seen[pair] = true
	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		w, namesake, path := writer.Fields().ByNumber(r.Number()), writer.Fields().ByName(r.Name()), path+pointer(string(r.Name()))
		switch {
		case namesake != nil && namesake.Number() != r.Number():
			c.breaks(path, "has the number %d in the writer and %d in the reader", namesake.Number(), r.Number())
		case r.Cardinality() == protoreflect.Required && (w == nil || w.Cardinality() != protoreflect.Required):
			c.breaks(path, "the reader requires it, but the writer can omit it")
		case w != nil:
			c.fields(path, w, r)
			c.oneof(path, w, r)
		}
	}
}

func (c protoComparison) fields(path string, w, r protoreflect.FieldDescriptor) {
	widened := w.IsList() == r.IsList() && slices.Contains(protoWidenings[w.Kind()], r.Kind())
	switch {
	case w.Name() != r.Name() || w.JSONName() != r.JSONName():
		c.breaks(path, "the writer calls field %d %s (%s in JSON)", w.Number(), w.Name(), w.JSONName())
	case protoTypeName(w) != protoTypeName(r) && !widened && !(w.IsMap() && r.IsMap()):
		c.breaks(path, "the writer has %s, but the reader expects %s", protoTypeName(w), protoTypeName(r))
	case w.Message() != nil:
		c.messages(path, w.Message(), r.Message())
	case w.Enum() != nil:
		for i := range w.Enum().Values().Len() {
			value := w.Enum().Values().Get(i)
			if known := r.Enum().Values().ByName(value.Name()); known == nil || known.Number() != value.Number() {
				c.breaks(path, "the reader lacks the value %s = %d", value.Name(), value.Number())
			}
		}
	}
}

// oneof reports fields that the writer can set together, and of which the reader keeps one.
func (c protoComparison) oneof(path string, w, r protoreflect.FieldDescriptor) {
	if r.ContainingOneof() == nil {
		return
	}
	members := r.ContainingOneof().Fields()
	for i := range members.Len() {
		other := w.ContainingMessage().Fields().ByNumber(members.Get(i).Number())
		if other != nil && other.Number() < w.Number() && (w.ContainingOneof() == nil || other.ContainingOneof() != w.ContainingOneof()) {
			c.breaks(path, "shares a oneof with %s in the reader, but the writer can set both", other.Name())
		}
	}
}
