package debezium

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
)

const (
	// maxDepth is the nesting limit of Debezium's JSON parser.
	maxDepth = 1000
	// maxGrowth bounds what expansion can add to a payload: schema names repeat their whole
	// path, and each object in an array gets the members of all the others.
	maxGrowth = 64 << 20
)

var errGrowth = fmt.Errorf("expanding the payload requires more than %d MiB of names", maxGrowth>>20)

// expansion infers a schema for one JSON payload.
type expansion struct {
	*config.DebeziumExpansion
	input  *json.Decoder
	failed bool // the payload has no representation in Kafka Connect's data model
	growth int
}

// expand returns a nil schema if Debezium would leave the payload as a string.
func expand(options *config.DebeziumExpansion, payload string) (*schema, value, error) {
	if !strings.HasPrefix(payload, "{") {
		return nil, value{}, nil
	}
	x := expansion{DebeziumExpansion: options, input: json.NewDecoder(strings.NewReader(payload))}
	x.input.UseNumber()
	v := x.parse(1)
	s := x.infer(x.Name, v)
	x.check(s, v)
	switch {
	case x.growth > maxGrowth:
		return nil, value{}, errGrowth
	case x.failed:
		return nil, value{}, nil
	}
	return s, v, nil
}

func (x *expansion) require(ok bool) bool {
	x.failed = x.failed || !ok || x.growth > maxGrowth
	return !x.failed
}

func (x *expansion) parse(depth int) value {
	token, err := x.input.Token()
	x.require(err == nil)
	switch t := token.(type) {
	case string:
		return value{kind: kindString, text: t}
	case bool:
		return value{kind: kindBoolean, text: strconv.FormatBool(t)}
	case json.Number:
		return x.number(t)
	case json.Delim:
		return x.container(t, depth)
	}
	return value{}
}

func (x *expansion) container(opening json.Delim, depth int) value {
	v := value{kind: kindArray}
	if opening == '{' {
		v = value{kind: kindStruct, members: &ordered[value]{}}
	}
	for x.require(depth <= maxDepth) && x.input.More() {
		if item := x.parse(depth + 1); v.kind == kindArray {
			v.items = append(v.items, item)
		} else {
			v.members.set(item.text, x.parse(depth+1))
		}
	}
	_, err := x.input.Token()
	x.require(err == nil)
	return v
}

func (x *expansion) number(text json.Number) value {
	if strings.ContainsAny(string(text), ".eE") {
		f, err := text.Float64()
		x.require(err == nil || errors.Is(err, strconv.ErrRange))
		return value{kind: kindDouble, text: formatDouble(f)}
	}
	n, err := text.Int64()
	x.require(err == nil)
	if n == int64(int32(n)) {
		return value{kind: kindInt32, text: strconv.FormatInt(n, 10)}
	}
	return value{kind: kindInt64, text: string(text)}
}

// infer returns nil for a value that is omitted. A null that is kept has the type bytes.
func (x *expansion) infer(name string, v value) *schema {
	x.growth += len(name)
	s := &schema{kind: v.kind, optional: true}
	switch {
	case !x.require(true), v.kind == kindNull && !x.KeepNulls, v.kind == kindArray && len(v.items) == 0 && !x.KeepEmptyArrays:
		return nil
	case v.kind == kindNull:
		s.kind, s.guessed = kindBytes, true
	case v.kind == kindArray:
		s.items = x.inferItems(name, v.items)
	case v.kind == kindStruct:
		if s.name = name; name != "" {
			name += "."
		}
		for i, member := range v.members.names {
			if field := x.infer(name+member, v.members.values[i]); field != nil && x.require(member != "") {
				s.fields.set(member, field)
			}
		}
	}
	return s
}

// inferItems merges the schemas of objects. For other items, the first that is not null decides.
func (x *expansion) inferItems(name string, items []value) (common *schema) {
	if len(items) == 0 {
		return &schema{kind: kindString, optional: true, guessed: true}
	}
	for i, item := range items {
		if item.kind == kindStruct {
			common = x.mergeItem(common, x.infer(name, item))
		} else if item.kind != kindNull || common == nil && i == len(items)-1 {
			common = x.infer("", item)
			break
		}
	}
	x.require(common != nil)
	return common
}

// mergeItem makes the schema required if the objects differ, as Debezium does.
func (x *expansion) mergeItem(common, item *schema) *schema {
	if common != nil && !common.equal(item) {
		common.optional = false
	}
	return x.unify(common, item)
}

// unify extends a, so that it also describes the values of b. Debezium takes the order of members,
// and each nested schema, from an arbitrary object. Merging them instead loses no data.
func (x *expansion) unify(a, b *schema) *schema {
	switch {
	case a == nil, b != nil && a.guessed:
		return b
	case b == nil, b.guessed, !x.require(a.kind == b.kind):
		return a
	}
	a.items = x.unify(a.items, b.items)
	for i, name := range b.fields.names {
		a.fields.set(name, x.unify(a.fields.get(name), b.fields.values[i]))
	}
	return a
}

// equal compares schemas that were inferred at the same path.
func (s *schema) equal(other *schema) bool {
	if s == nil || other == nil {
		return s == other
	}
	return s.kind == other.kind && s.optional == other.optional && s.items.equal(other.items) &&
		slices.Equal(s.fields.names, other.fields.names) && slices.EqualFunc(s.fields.values, other.fields.values, (*schema).equal)
}

// check finds values that do not fit the schema that their neighbors determined.
func (x *expansion) check(s *schema, v value) {
	if !x.require(s != nil && (s.kind == v.kind || v.kind == kindNull && s.optional)) || v.kind == kindNull {
		return
	}
	for _, item := range v.items {
		x.check(s.items, item)
	}
	for i, name := range s.fields.names {
		x.growth += len(name) + len(`"":null,`)
		x.check(s.fields.values[i], v.members.get(name))
	}
}
