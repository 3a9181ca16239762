package connector

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
)

// Properties are the settings of a connector or a Kafka Connect worker.
type Properties map[string]string

// Parse reads Java properties, or the JSON of Kafka Connect's REST API with or without the
// enclosing {"name", "config"} object. Errors do not quote the input, which may have passwords.
func Parse(data []byte) (Properties, error) {
	if data = bytes.TrimSpace(data); bytes.IndexAny(data, "{[") == 0 {
		return parseJSON(data)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.Valid(data) {
		loader.Encoding = properties.ISO_8859_1
	}
	parsed, err := loader.LoadBytes(data)
	if err != nil {
		return nil, err
	}
	p := Properties{}
	for name, value := range parsed.Map() {
		p[name] = strings.TrimSpace(value)
	}
	return p, nil
}

func parseJSON(data []byte) (Properties, error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(data, &members); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return nil, fmt.Errorf("invalid JSON on line %d: %w", 1+bytes.Count(data[:syntax.Offset], []byte("\n")), err)
		}
		return nil, errors.New("expected a JSON object with the settings of one connector")
	}
	if nested, ok := members["config"]; ok {
		if members = nil; json.Unmarshal(nested, &members) != nil {
			return nil, errors.New("config: expected a JSON object")
		}
	}
	p := Properties{}
	for name, raw := range members {
		text := string(raw)
		switch raw[0] {
		case 'n':
			continue
		case '{', '[':
			return nil, fmt.Errorf("%q: expected a string, number or boolean", name)
		case '"':
			_ = json.Unmarshal(raw, &text) // the whole document is valid
		}
		p[name] = strings.TrimSpace(text)
	}
	return p, nil
}
