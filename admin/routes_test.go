package admin

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

var update = flag.Bool("update", false, "write the generated reference")

// testdata/routes.txt is not generated, so the role of each new route is stated twice.
func TestEveryRouteWithEveryRole(t *testing.T) {
	table := strings.Split(strings.TrimSpace(string(must(os.ReadFile("testdata/routes.txt")))), "\n")
	actual := newHandler(Config{Access: roleTokens()}).router
	var served []string
	routes := slices.Clone(actual.routes)
	for i, route := range routes {
		served = append(served, string(route.Role)+" "+route.Pattern)
		routes[i].Handler = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, route.Pattern) }
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(table)), slices.Sorted(slices.Values(served))); diff != "" {
		t.Fatalf("testdata/routes.txt differs from the route table (-file +served):\n%s", diff)
	}
	// Permitted requests go to a copy whose handlers report that they were reached.
	echo := &router{site: actual.site, auth: actual.auth, pages: actual.pages}
	if err := echo.register(routes); err != nil {
		t.Fatal(err)
	}
	ranks := []string{"public", "viewer", "operator", "approver", "admin"}
	for _, row := range table {
		role, pattern, _ := strings.Cut(row, " ")
		line := regexp.MustCompile(`\{.+?\}`).ReplaceAllString(strings.TrimSuffix(pattern, "{$}"), "1")
		for rank, name := range ranks {
			switch q := (request{line: line, token: strings.TrimPrefix(name, "public")}); {
			case rank >= slices.Index(ranks, role):
				q.want(t, echo, http.StatusOK, pattern)
			case rank == 0:
				q.want(t, actual, http.StatusUnauthorized, "authentication is required")
			default:
				q.want(t, actual, http.StatusForbidden, "requires the "+role+" role")
			}
		}
		if strings.HasPrefix(line, "POST") {
			request{line: line, token: "admin", headers: header("Sec-Fetch-Site", "cross-site")}.want(t, actual, http.StatusForbidden, "cross-origin")
		}
	}
}

func TestRouteRequiresRole(t *testing.T) {
	if err := new(router).register([]web.Route{{Pattern: "POST /new"}}); err == nil {
		t.Error("a route without a role was accepted")
	}
}

func TestPrefix(t *testing.T) {
	plain, configured := newHandler(Config{Access: roleTokens()}), newHandler(Config{Access: roleTokens(), Prefix: "ops/outbox/"})
	for name, c := range map[string]struct {
		handler http.Handler
		path    string
	}{
		"configured":          {configured, "/ops/outbox"},
		"stripped by a proxy": {configured, ""},
		"StripPrefix":         {http.StripPrefix("/ops/outbox", plain), "/ops/outbox"},
		"final slash":         {http.StripPrefix("/ops/outbox/", plain), "/ops/outbox"},
		"both":                {http.StripPrefix("/ops/outbox", configured), "/ops/outbox"},
	} {
		request{line: "GET " + c.path + "/api/v1/openapi.json", token: "viewer"}.want(t, c.handler, http.StatusOK, `"url":"/ops/outbox"`)
		w := request{line: "POST " + c.path + "/login", body: "token=viewer&next=/events"}.to(c.handler)
		if w.Header().Get("Location") != "/ops/outbox/events" || w.Result().Cookies()[0].Path != "/ops/outbox" {
			t.Errorf("%s: %v", name, w.Header())
		}
	}
}

func TestReference(t *testing.T) {
	h := newHandler(Config{})
	var doc struct {
		Paths map[string]map[string]struct{ Summary string }
	}
	if err := json.Unmarshal(request{line: "GET /api/v1/openapi.json"}.to(h).Body.Bytes(), &doc); err != nil {
		t.Fatal(err)
	}
	text := "\n| Endpoint | Role | Purpose |\n|---|---|---|\n"
	for _, route := range h.router.routes {
		method, path, _ := strings.Cut(route.Pattern, " ")
		if op, ok := doc.Paths[path][strings.ToLower(method)]; ok {
			text += doctest.Row("`"+route.Pattern+"`", string(route.Role), op.Summary)
		}
	}
	doctest.CheckGenerated(t, "docs/reference/api.md", text, *update)
}
