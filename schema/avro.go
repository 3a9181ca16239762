package schema

import (
	"cmp"
	"errors"
	"strings"

	"github.com/twmb/avro"
)

type avroCodec struct {
	schema *avro.Schema
	root   *avroType
}

// compileAvro takes the definitions of referenced types in dependency order.
func compileAvro(text string, references []string) (*avroCodec, error) {
	for _, file := range append([]string{text}, references...) {
		if err := checkSchemaLimits(file); err != nil {
			return nil, err
		}
	}
	var names avro.SchemaCache
	for _, reference := range references {
		if _, err := names.Parse(reference); err != nil {
			return nil, err
		}
	}
	parsed, err := names.Parse(text)
	if err != nil {
		return nil, cmp.Or(checkSyntax(text), err)
	}
	root, err := avroTypes{}.link(parsed.Root(), "")
	return &avroCodec{parsed, root}, err
}

func (c *avroCodec) validate(payload []byte, isJSON bool) *InvalidError {
	_, invalid := c.encode(nil, payload, isJSON)
	return invalid
}

func (c *avroCodec) encode(dst, payload []byte, isJSON bool) ([]byte, *InvalidError) {
	if !isJSON {
		if rest, err := c.schema.Decode(payload, new(any)); err != nil || len(rest) > 0 {
			return nil, avroViolation(err, "is not valid Avro binary data")
		}
		return append(dst, payload...), nil
	}
	value, invalid := decodeJSON(payload)
	if invalid == nil {
		writer := avroWriter{out: dst, steps: avroStepsFactor * budgetFor(payload)}
		if invalid = writer.write(c.root, value); writer.steps.exceeded() {
			invalid = workLimitError()
		}
		dst = writer.out
	}
	return dst, invalid
}

// avroViolation takes only the path from err, whose text can quote the payload.
func avroViolation(err error, problem string) *InvalidError {
	invalid := &InvalidError{Problem: problem}
	if semantic, ok := errors.AsType[*avro.SemanticError](err); ok && semantic.Field != "" {
		invalid.Path = "/" + strings.ReplaceAll(semantic.Field, ".", "/")
	}
	return invalid
}

// avroType is a node of a schema, with references to named types resolved.
type avroType struct {
	*avro.SchemaNode
	// tag selects the type in a union.
	tag string
	// children are the types of the fields, branches, items or values.
	children []*avroType
	// scalar encodes a type that has no children.
	scalar *avro.Schema
}

// avroTypes has the named types by full name.
type avroTypes map[string]*avroType

func (named avroTypes) link(node *avro.SchemaNode, namespace string) (_ *avroType, err error) {
	t := &avroType{SchemaNode: node, tag: node.Type}
	var children []*avro.SchemaNode
	switch node.Type {
	case "record", "error", "enum", "fixed":
		t.tag = avroFullName(node.Namespace, node.Name)
		named[t.tag], namespace = t, t.tag[:max(0, strings.LastIndex(t.tag, "."))]
		for i := range node.Fields {
			children = append(children, &node.Fields[i].Type)
		}
	case "union":
		for i := range node.Branches {
			children = append(children, &node.Branches[i])
		}
	case "array":
		children = append(children, node.Items)
	case "map":
		children = append(children, node.Values)
	default:
		if target := cmp.Or(named[avroFullName(namespace, node.Type)], named[node.Type]); target != nil {
			return target, nil
		}
	}
	t.children = make([]*avroType, len(children))
	for i, child := range children {
		if t.children[i], err = named.link(child, namespace); err != nil {
			return nil, err
		}
	}
	if len(children) == 0 {
		t.scalar, err = node.Schema()
	}
	return t, err
}

func avroFullName(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

func (c *comparison) avro(writer, reader *avroCodec) {
	err := avro.CheckCompatibility(writer.schema, reader.schema)
	if conflict, ok := errors.AsType[*avro.CompatibilityError](err); ok {
		path := strings.TrimPrefix(strings.TrimPrefix(conflict.Path, reader.root.tag+"."), reader.root.Name+".")
		c.breaks("/"+strings.ReplaceAll(path, ".", "/"), "%s (writer: %s, reader: %s)", conflict.Detail, conflict.WriterType, conflict.ReaderType)
	} else if err != nil {
		c.undecided("", "%v", err)
	} else {
		avroComparison{c, map[[2]*avroType]bool{}}.compare("", writer.root, reader.root)
	}
}
