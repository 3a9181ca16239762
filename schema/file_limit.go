package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"text/scanner"
)

// Limits on a schema file. The libraries' cost grows with the square of its depth, and of the
// number of subschemas in JSON.
const (
	maxSchemaDepth   = 128
	maxSchemaObjects = 10_000 // and booleans, which can also be subschemas
)

var (
	errSchemaLimit = errors.New("the schema exceeds a limit")
	errSchemaSize  = fmt.Errorf("%w: it is larger than %d bytes", errSchemaLimit, MaxSchemaBytes)
	errSchemaDepth = fmt.Errorf("%w: it is nested more than %d levels deep", errSchemaLimit, maxSchemaDepth)
)

// checkSchemaLimits checks a JSON Schema or Avro file. It stops at a syntax error, which the library reports.
func checkSchemaLimits(text string) error {
	if len(text) > MaxSchemaBytes {
		return errSchemaSize
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	depth, objects := 0, 0
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		switch token {
		case json.Delim('{'):
			depth, objects = depth+1, objects+1
		case json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		case true, false:
			objects++
		}
		number, isNumber := token.(json.Number)
		switch {
		case depth > maxSchemaDepth:
			return errSchemaDepth
		case objects > maxSchemaObjects:
			return fmt.Errorf("%w: it has more than %d objects and booleans", errSchemaLimit, maxSchemaObjects)
		case isNumber:
			if invalid := checkJSON([]byte(number)); invalid != nil {
				return fmt.Errorf("%w: it %s", errSchemaLimit, invalid.Problem)
			}
		}
	}
	return nil
}

// checkProtoLimits checks a Protobuf file, whose comments and strings are delimited as in Go.
func checkProtoLimits(text string) error {
	if len(text) > MaxSchemaBytes {
		return errSchemaSize
	}
	tokens := new(scanner.Scanner).Init(strings.NewReader(text))
	tokens.Mode &^= scanner.ScanRawStrings
	tokens.Error = func(*scanner.Scanner, string) {} // the library reports syntax errors
	for depth := 0; depth <= maxSchemaDepth; {
		switch tokens.Scan() {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth = max(0, depth-1)
		case scanner.EOF:
			return nil
		}
	}
	return errSchemaDepth
}
