package adopt

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

// requiredKeys cannot be answered with None.
var requiredKeys = []string{"name", "id", "zone", "unit", "delivered", "status.pending", fromKey, IgnoreKey}

// set records an answer as a fact.
func (f *Facts) set(key, answer string, table *sample.Table) error {
	s, t := settingOf(key), &f.Table
	switch {
	case key == keyFormatKey:
		return f.setKeyFormat(answer)
	case key == fromKey:
		return f.setFrom(answer)
	case key == partitionKey:
		return f.setPartitionColumn(answer, table)
	case key == destinationsKey && answer == None:
		return nil
	case key == destinationsKey:
		return errors.New("add them in the configuration file; see docs/guides/routing.md")
	case s.key == "":
		return errors.New("the mapping has no such key")
	case answer == "", answer == None && (slices.Contains(requiredKeys, key) || key == "topic" && f.needsTopic):
		return errors.New("a value is required")
	case answer == None && key == "status.published":
		t.Delivered, f.Why["delivered"] = "delete", yourAnswer
		return nil
	case answer == None:
		f.None = append(f.None, key)
		s.assign(t, &rowstore.Table{})
		return nil
	}
	value, err := parseAnswer(key, answer)
	if err != nil {
		return err
	}
	if s.status != nil && t.Status == nil {
		t.Status = &rowstore.Status{}
	}
	switch {
	case s.writes != nil:
		*s.writes(t), err = value.assignments()
	case key == "timestamp_zone":
		t.TimestampZone = &rowstore.TimestampZone{}
		if yaml.NodeToValue(value.node, t.TimestampZone, yaml.Strict()) != nil || t.TimestampZone.Zone == "" || len(t.TimestampZone.Columns) == 0 {
			err = errors.New("expected {zone: ZONE, columns: [COLUMN]}, or " + None)
		}
	case key == "min_age":
		if t.MinAge, err = time.ParseDuration(answer); err != nil || t.MinAge <= 0 {
			err = errors.New("expected a positive duration such as 30s or 5m, or " + None)
		}
	case s.list != nil:
		*s.list(t), err = value.list()
	case key == "status.pending":
		var values []string
		if values, err = value.list(); err == nil {
			t.Status.Pending, t.AlsoPending = values[0], values[1:]
		}
	case s.status != nil:
		*s.status(t.Status), err = value.text()
	case s.column != nil:
		*s.column(t), err = value.text()
	case s.text != nil:
		*s.text(t), err = value.text()
	default:
		err = errors.New("set this key in the configuration file")
	}
	if err != nil {
		return err
	}
	return checkColumns(s, t, table)
}

// checkColumns reports a column in a key's value that the table does not have.
func checkColumns(s setting, t *rowstore.Table, table *sample.Table) error {
	var names []string
	switch {
	case s.column != nil, s.key == "status.column":
		names = []string{s.scalar(t)}
	case s.writes != nil:
		names = slices.Sorted(maps.Keys(*s.writes(t)))
	case s.key == "timestamp_zone":
		names = t.TimestampZone.Columns
	case s.key == "header_columns":
		for _, header := range t.HeaderColumns {
			names = append(names, header[strings.IndexByte(header, '=')+1:])
		}
	case s.key == "claim_order":
		names = claimColumns(t)
	case s.key == "order", s.key == "except", s.key == IgnoreKey:
		names = *s.list(t)
	}
	for _, name := range names {
		if _, isSQL := rowstore.Expression(name); !isSQL && !strings.HasPrefix(name, "=") && table.Column(name).Name == "" {
			if s.key == "order" && strings.Contains(name, " ") {
				return fmt.Errorf("%q is not a column; the relay sends oldest first, and cannot send newest first or by priority", name)
			}
			return fmt.Errorf("column %s does not exist; the columns are %s", name, table.ColumnList())
		}
	}
	return nil
}

// checkReads refuses an answer after which a part of the message would read a column that records
// delivery. answered holds the known settings, including the answer.
func (r *Report) checkReads(key string, answered *rowstore.Table) error {
	t := &r.Table
	pending := map[string]string{} // by written column, what to write instead
	for name := range answered.OnDelivery {
		pending[name] = "the value that it has while the row is pending"
		if updateName.MatchString(name) && t.CreatedAt != "" {
			pending[name] += ", such as " + t.CreatedAt
		}
	}
	if t.PublishedAt != "" && t.Delivered != "delete" {
		pending[t.PublishedAt] = "NULL, its value while the row is pending"
	}
	if s := t.Status; s != nil && s.Pending != "" && (t.Delivered != "delete" || s.Failed != "" || s.Publishing != "") {
		value := s.Pending
		if c := r.table.Column(s.Column); value != "NULL" && !isNumber(c) && !c.Is("truth") {
			value = "'" + strings.ReplaceAll(value, "'", "''") + "'"
		}
		pending[s.Column] = value + ", its value while the row is pending"
	}
	for _, part := range []string{"payload", "key", "type", "topic", "headers"} {
		value := settingOf(part).scalar(answered)
		if _, isSQL := rowstore.Expression(value); !isSQL || key != part && key != "on_delivery" {
			continue
		}
		for _, c := range columnsOf(value, r.table.Columns) {
			if instead := pending[c.Name]; instead != "" {
				return fmt.Errorf("%s reads column %s, which the relay writes, so a message would change between attempts; in %[1]s, replace %[2]s with %[3]s", part, c.Name, instead)
			}
		}
	}
	return nil
}

// answerValue is an answer parsed as YAML.
type answerValue struct{ node ast.Node }

// These limits on an answer precede the YAML parser, whose time and memory grow with the square of the depth.
const maxAnswerBytes, maxAnswerTokens = 16 << 10, 1000

func parseAnswer(key, answer string) (answerValue, error) {
	if len(answer) > maxAnswerBytes {
		return answerValue{}, fmt.Errorf("it has more than %d bytes; set this key in the configuration file", maxAnswerBytes)
	}
	if _, err := strconv.Unquote(answer); key == "where" && err != nil {
		answer = yamltext.Quote(answer)
	}
	tokens := lexer.Tokenize(answer)
	if len(tokens) > maxAnswerTokens {
		return answerValue{}, fmt.Errorf("it has more than %d values and delimiters; set this key in the configuration file", maxAnswerTokens)
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil || len(file.Docs) != 1 || file.Docs[0].Body == nil {
		return answerValue{}, errors.New("write the value as in a configuration file")
	}
	return answerValue{file.Docs[0].Body}, nil
}

// text returns a scalar, an expression, or a header that has an expression.
func (v answerValue) text() (string, error) {
	if scalar, ok := v.node.(ast.ScalarNode); ok && scalar.GetToken().Value != "" {
		return yamltext.Unescape(scalar.GetToken().Value), nil
	}
	switch fields, _ := v.assignments(); { // after an error, there are no fields
	case fields["sql"] == "":
		return "", errors.New(`expected a single value or {sql: "..."}`)
	case fields["name"] != "":
		return fields["name"] + "=" + rowstore.SQL(fields["sql"]), nil
	default:
		return rowstore.SQL(fields["sql"]), nil
	}
}

// list returns at least one value.
func (v answerValue) list() (values []string, err error) {
	items := []ast.Node{v.node}
	if sequence, ok := v.node.(*ast.SequenceNode); ok && len(sequence.Values) > 0 {
		items = sequence.Values
	}
	for _, item := range items {
		text, err := answerValue{item}.text()
		if err != nil {
			return nil, err
		}
		values = append(values, text)
	}
	return values, nil
}

func (v answerValue) assignments() (map[string]string, error) {
	mapping, ok := v.node.(*ast.MappingNode)
	if !ok || len(mapping.Values) == 0 {
		return nil, errors.New("expected {COLUMN: VALUE}")
	}
	values := map[string]string{}
	for _, pair := range mapping.Values {
		text, err := answerValue{pair.Value}.text()
		if err != nil {
			return nil, err
		}
		values[pair.Key.GetToken().Value] = text
	}
	return values, nil
}
