package config

import (
	"bytes"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// editorCheck returns a function that validates a YAML file against the JSON Schema.
func editorCheck(t *testing.T) func(file string) error {
	t.Helper()
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(generateJSONSchema(t)))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("outrider.schema.json", document); err != nil {
		t.Fatal(err)
	}
	schema := compiler.MustCompile("outrider.schema.json")
	return func(file string) error {
		text, err := yaml.YAMLToJSON([]byte(file))
		if err != nil {
			t.Fatal(err)
		}
		instance, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return schema.Validate(instance)
	}
}

func TestParserAndJSONSchemaRefuseMistakes(t *testing.T) {
	check := editorCheck(t)
	for _, mistake := range []string{
		"lisen: off", "log: {level: loud}", "log: {x-level: info}", "allow_remote: maybe", "relay: [a]",
		"relay: {max_records: 0}", "relay: {max_records: many}", "relay: {max_records: '1,000'}",
		"relay: {grace: 5}", "  retry: {max_age: P1M}", "  retry: {max_age: P1Y}", "  retry: {max_age: -PT1H}",
		"relay: {max_bytes: '1,5MB'}", "relay: {max_bytes: 16XB}", "relay: {max_bytes: 2048.5}",
		"  routes: a,b", "  routes: [{match: 'type:A'}]", "admin: {tokens: [{name: a, hash: {vault: x}}]}",
	} {
		file := minimal("  log: {}\n" + mistake + "\n")
		if _, err := Parse("f", []byte(file), environment); err == nil {
			t.Errorf("Parse accepts %s", mistake)
		}
		if check(file) == nil {
			t.Errorf("the JSON Schema accepts %s", mistake)
		}
	}
}
