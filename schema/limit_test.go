package schema

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

// nodeUnion is a tree of six kinds of nodes. In branch, KIND stands for the name of a kind.
func nodeUnion(header, keyword, branch string) string {
	var branches []string
	for _, kind := range strings.Fields("a b c d e f") {
		branches = append(branches, strings.ReplaceAll(branch, "KIND", kind))
	}
	return fmt.Sprintf(`{%s"$defs":{"parent":{"properties":{"child":{"$ref":"#"}}}},%q:[%s]}`, header, keyword, strings.Join(branches, ","))
}

func nested(depth int, leaf string) []byte {
	return []byte(strings.Repeat(`{"kind":"f","f":1,"child":`, depth) + leaf + strings.Repeat("}", depth))
}

func TestTaggedUnionsTakeLinearWork(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		nodeUnion("", "oneOf", `{"properties":{"kind":{"const":"KIND"},"child":{"$ref":"#"},"size":{"type":"integer"}}}`),
		nodeUnion(`"$schema":"http://json-schema.org/draft-07/schema#",`, "anyOf", `{"properties":{"kind":{"enum":["KIND"]},"child":{"$ref":"#"},"size":{"type":"integer"}}}`),
		nodeUnion("", "oneOf", `{"allOf":[{"$ref":"#/$defs/parent"},{"properties":{"kind":{"const":"KIND"},"size":{"type":"integer"}}}]}`),
	} {
		s := load(t, dirOf("T/1.json", text), "T")
		wantError(t, s.Validate(nested(MaxDepth-1, `{"kind":"e"}`), ""), "")
		wantError(t, s.Validate(nested(20, `{"kind":"x"}`), ""), strings.Repeat("/child", 20)+"/kind: is not an allowed value")
		wantError(t, s.Validate(nested(20, `{"kind":"e","size":""}`), ""), strings.Repeat("/child", 20)+"/size: expected integer")
	}
}

func TestWorkIsLimited(t *testing.T) {
	t.Parallel()
	const ambiguous = `{"required":["KIND"],"properties":{"child":{"$ref":"#"}}}`
	var records []string
	for _, kind := range strings.Fields("a b c d e f") {
		records = append(records, fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"child","type":["null","N"],"default":null},{"name":%[1]q,"type":"int"}]}`, kind))
	}
	avroNode := func(depth int) []byte {
		return []byte(strings.Repeat(`{"n":{"f":1,"child":`, depth) + "null" + strings.Repeat("}}", depth))
	}
	jsonNode := func(depth int) []byte { return nested(depth, `{"f":1}`) }
	for _, c := range []struct {
		file, text string
		payload    func(depth int) []byte
	}{
		{"T/1.json", nodeUnion("", "oneOf", ambiguous), jsonNode},
		{"T/1.json", nodeUnion(`"$dynamicAnchor":"node",`, "anyOf", strings.Replace(ambiguous, `"$ref":"#"`, `"$dynamicRef":"#node"`, 1)), jsonNode},
		{"T/1.avsc", `{"type":"record","name":"N","fields":[{"name":"n","type":[` + strings.Join(records, ",") + `]}]}`, avroNode},
	} {
		s := load(t, dirOf(c.file, c.text), "T")
		var validations sync.WaitGroup
		for range 2 { // each has its own limit
			validations.Go(func() {
				wantError(t, s.Validate(c.payload(25), ""), "payload: exceeds the work limit")
				wantError(t, s.Validate(c.payload(3), ""), "")
			})
		}
		validations.Wait()
	}
}

func TestWorkLimitGrowsWithThePayload(t *testing.T) {
	t.Parallel()
	s := load(t, dirOf("T/1.json", `{"items":{"oneOf":[{"type":"string"},{"type":"null"},{"properties":{"n":{"multipleOf":1}}}]}}`), "T")
	wantError(t, s.Validate([]byte("["+strings.Repeat(`{"n":1},`, 40_000)+"{}]"), ""), "")
}
