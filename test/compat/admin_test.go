package compat

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Other tests check that these files agree with the code, so they list names that a
// running program shows only in rare states.
func TestReferenceNames(t *testing.T) {
	t.Parallel()
	for _, list := range []struct{ kind, file, name, example string }{
		{"routes", "admin/testdata/routes.txt", `\w+ \w+ /\S*`, "approver POST /api/v1/operations/{id}/approve"},
		{"metrics", "docs/reference/metrics.md", "\\| `outrider_\\w+` \\|[^|]*\\|[^|]*\\|", "`outrider_blocked_keys` | gauge | destination"},
		{"findings", "docs/reference/doctor.md", "\\| `[a-z-]+` \\|", "`schema-incompatible`"},
	} {
		t.Run(list.kind, func(t *testing.T) {
			t.Parallel()
			requireRecordedKept(t, secondRelease, list.kind+".txt", func(t *testing.T, b *build) []string {
				return regexp.MustCompile("(?m)^"+list.name).FindAllString(readFile(t, filepath.Join(b.dir(t), list.file)), -1)
			}, list.example)
		})
	}
}

// schema is the part of a JSON Schema that clients depend on.
type schema struct {
	Ref        string `json:"$ref"`
	Type       json.RawMessage
	Enum       []json.RawMessage
	Required   []string
	Items      *schema
	Properties map[string]*schema
}

type content struct {
	Content map[string]struct{ Schema *schema }
}

type openAPI struct {
	Components struct{ Schemas map[string]*schema }
	Paths      map[string]map[string]struct {
		OperationID string
		Parameters  []struct {
			Name, In string
			Required bool
			Schema   *schema
		}
		RequestBody content
		Responses   map[string]content
	}
}

// describe lists the types and allowed values below a schema. It follows references,
// so that components can be renamed. The parents end a recursion.
func (api *openAPI) describe(path string, s *schema, parents ...string) (facts []string) {
	if s == nil || slices.Contains(parents, s.Ref) {
		return nil
	}
	if name, ok := strings.CutPrefix(s.Ref, "#/components/schemas/"); ok {
		return api.describe(path, api.Components.Schemas[name], append(slices.Clip(parents), s.Ref)...)
	}
	facts = append(api.describe(path+"[]", s.Items, parents...), fmt.Sprintf("%s is %s", path, s.Type))
	for _, value := range s.Enum {
		facts = append(facts, fmt.Sprintf("%s can be %s", path, value))
	}
	for name, property := range s.Properties {
		facts = append(facts, api.describe(path+"."+name, property, parents...)...)
	}
	return facts
}

// adminAPI describes the endpoints that a build serves, and the inputs that each requires.
func adminAPI(t *testing.T, b *build) (facts []string, required map[string][]string) {
	t.Helper()
	d := newDeployment(t, "SQLite")
	d.migrate(b)
	d.start(b, "console", "--db", d.dsn, "--listen", d.newAddress())
	var api openAPI
	if err := json.Unmarshal([]byte(get(d, "/api/v1/openapi.json", "")), &api); err != nil {
		t.Fatal(err)
	}
	required = map[string][]string{}
	for path, methods := range api.Paths {
		for method, op := range methods {
			endpoint := method + " " + path
			facts, required[endpoint] = append(facts, endpoint+" is named "+op.OperationID), nil
			for _, p := range op.Parameters {
				facts = append(facts, api.describe(endpoint+" "+p.In+" "+p.Name, p.Schema)...)
				if p.Required {
					required[endpoint] = append(required[endpoint], p.Name)
				}
			}
			for _, body := range op.RequestBody.Content {
				facts = append(facts, api.describe(endpoint+" request ", body.Schema)...)
				required[endpoint] = append(required[endpoint], body.Schema.Required...)
			}
			for status, response := range op.Responses {
				for mediaType, body := range response.Content {
					facts = append(facts, api.describe(endpoint+" "+status+" "+mediaType+" ", body.Schema)...)
				}
			}
		}
	}
	return facts, required
}

func TestAdminAPI(t *testing.T) {
	t.Parallel()
	facts, required := adminAPI(t, current)
	onReleases(t, since(secondRelease), func(t *testing.T, released *build) {
		var want []string
		for _, line := range released.recorded(t, "admin-api.txt", adminAPILines) {
			if endpoint, before, ok := strings.Cut(line, " requires:"); !ok {
				want = append(want, line)
			} else if added := missing(required[endpoint], strings.Fields(before)); len(added) > 0 {
				t.Errorf("%s requires %q, which the release did not", endpoint, added)
			}
		}
		requireKept(t, want, facts, `get /api/v1/events query where is "string"`, `post /api/v1/operations request .reason is "string"`,
			`get /api/v1/operations/{id} 200 application/json .progress.queued is "integer"`)
	})
}

func adminAPILines(t *testing.T, b *build) []string {
	t.Helper()
	lines, required := adminAPI(t, b)
	for endpoint, inputs := range required {
		lines = append(lines, strings.Join(append([]string{endpoint, "requires:"}, inputs...), " "))
	}
	return lines
}
