package schema

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

// In these fragments, @ stands for a nested schema or value. Objects declare both
// property names, because Compare assumes that a newly declared name was unused.
var (
	schemaFragments = strings.Fields(`"type":"string" "type":"integer" "type":"number" "type":["object","null"] "type":"array"
		"enum":["a","é"] "enum":[1,"a",null] "const":"a" "minimum":1 "minimum":1.00000000000000000001 "exclusiveMinimum":1 "maximum":2
		"exclusiveMaximum":2 "maximum":9007199254740992 "multipleOf":2 "minLength":2 "maxLength":1 "pattern":"^a" "format":"date"
		"required":["a"] "required":["a","b"] "additionalProperties":false "minItems":1 "maxItems":1 "uniqueItems":true "maxProperties":1
		"unevaluatedProperties":false "items":{"$ref":"#"} "anyOf":[{"type":"null"},{"type":"string","minLength":2}]
		"properties":{"a":@,"b":@} "properties":{"a":@,"b":false} "additionalProperties":@ "items":@ "prefixItems":[@] "contains":@
		"anyOf":[@,@] "oneOf":[@,@] "allOf":[@,@] "not":@ "if":@,"then":@ "patternProperties":{"^a":@}`)
	valueFragments = strings.Fields(`null true false 0 -0 1 1.0 1.5 2 2e0 3 -1E+2 9007199254740993 0.99999999999999999999
		"" "a" "ab" "é" "\u0061" "\n" "2026-01-02" [] {} [@] [@,@] {"a":@} {"b":@} {"a":@,"b":@} {"a":@,"a":@} {"\u0061":@} {"c":@}`)
)

func expand(random *rand.Rand, fragments []string, depth int, nested func(*rand.Rand, int) string) string {
	text := fragments[random.IntN(len(fragments))]
	for strings.Contains(text, "@") {
		inner := "{}"
		if depth > 0 {
			inner = nested(random, depth-1)
		}
		text = strings.Replace(text, "@", inner, 1)
	}
	return text
}

func randomValue(random *rand.Rand, depth int) string {
	return expand(random, valueFragments, depth, randomValue)
}

func randomSchema(random *rand.Rand, depth int) string {
	parts := make([]string, 1+random.IntN(2))
	for i := range parts {
		parts[i] = expand(random, schemaFragments, depth, randomSchema)
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// TestAgainstLibrary uses the library's validator as the oracle for the scanner and for Compare.
func TestAgainstLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	payloads := make([]string, 200)
	for i := range payloads {
		payloads[i] = randomValue(random, 2)
	}
	valid := map[*Schema][]bool{}
	var recent []*Schema
	for range 250 {
		// The two schemas share keywords, as consecutive versions do.
		base := randomSchema(random, 2)
		extended := strings.TrimSuffix(base, "}") + "," + randomSchema(random, 1)[1:]
		older, newer := load(t, dirOf("T/1.json", base), "T"), load(t, dirOf("T/1.json", extended), "T")
		valid[older], valid[newer] = checkScanner(t, older, payloads), checkScanner(t, newer, payloads)
		recent = append(recent[max(0, len(recent)-10):], older, newer)
		for _, other := range recent {
			for _, pair := range [][2]*Schema{{older, other}, {other, older}} {
				if i := counterexample(valid[pair[0]], valid[pair[1]]); i >= 0 && len(Compare(pair[0], pair[1], Backward)) == 0 {
					t.Fatalf("no finding for %s\nwriter: %s\nreader: %s", payloads[i], pair[0].text, pair[1].text)
				}
			}
		}
	}
}

func checkScanner(t *testing.T, s *Schema, payloads []string) (valid []bool) {
	t.Helper()
	for _, payload := range payloads {
		value, _ := decodeJSON([]byte(payload))
		want := s.codec.(*jsonCodec).schema.Validate(value)
		if got := s.Validate([]byte(payload), ""); (got == nil) != (want == nil) {
			t.Fatalf("%s against %s: got %v, want %v", payload, s.text, got, want)
		}
		valid = append(valid, want == nil)
	}
	return valid
}

func counterexample(writer, reader []bool) int {
	for i := range writer {
		if writer[i] && !reader[i] {
			return i
		}
	}
	return -1
}

func TestScannerSyntax(t *testing.T) {
	const alphabet = " \n\x00\"\\,:[]{}-+.0eu_t"
	random := rand.New(rand.NewPCG(3, 4))
	for range 100_000 {
		text := []rune(randomValue(random, 3) + " ")
		text[random.IntN(len(text))] = rune(alphabet[random.IntN(len(alphabet))])
		s := jsonScanner{data: []byte(string(text[:len(text)-random.IntN(3)]))}
		if got := s.document(nil); got != json.Valid(s.data) && s.exceeded == nil {
			t.Fatalf("%q: accepted = %t", s.data, got)
		}
	}
}

func TestCommonKeywordsAllocateNothing(t *testing.T) {
	s, payload := load(t, orders, "JSONOrder"), []byte(validOrder)
	if n := testing.AllocsPerRun(100, func() { _ = s.Validate(payload, "application/json") }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
