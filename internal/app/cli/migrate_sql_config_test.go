package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/migration"
)

// setsInSQL returns the sets whose first migration a script records.
func setsInSQL(script string) string {
	var sets []string
	for _, match := range regexp.MustCompile(`'(stream|positions|rows|tasks|inbox|ops|capture)', 1,`).FindAllStringSubmatch(script, -1) {
		sets = append(sets, match[1])
	}
	return strings.Join(slices.Compact(sets), ",")
}

func TestMigrateSQLCoversTheConfiguration(t *testing.T) {
	t.Parallel()
	const (
		sqlite    = "sqlite: {path: 'DIR/shop.db'}"
		retention = ", retention: {published: 7d}"
		table     = ", table: {name: jobs, payload: payload, status: {published: SENT}}"
		capture   = "postgres: {dsn: 'postgres://app@ADDRESS/shop'}, capture: trigger, table: {name: jobs, payload: payload}"
		workers   = "workers: [{name: w, url: 'http://ADDRESS/', http: {allow: [127.0.0.1/32], secrets: [whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=]}}]"
	)
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	for _, c := range []struct{ source, more, flags, want string }{
		{sqlite, "", "", "stream"},
		{sqlite + retention, workers, "", "stream,tasks,ops"},
		{sqlite + table + retention, "", "", "rows,ops"},
		{"mysql: {dsn: 'mysql://app@ADDRESS/shop', layout: stream}" + retention, "", "", "stream,ops,positions"},
		{capture, "", "", "stream,ops,capture"},
		{capture + retention, "", "", "stream,ops,capture"},
		{sqlite + retention, workers, "--set stream", "stream"},
		{sqlite + retention, workers, "--to 1", "stream"},
		{sqlite + retention, workers, "--from 0", "stream"},
	} {
		t.Run(c.want+c.flags, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, "outrider.yaml")
			text := fmt.Sprintf("sources: [{name: shop, %s}]\ndestinations: [{name: out, log: {}}]\n%s\n", c.source, c.more)
			text = strings.NewReplacer("DIR", dir, "ADDRESS", server.Listener.Addr().String()).Replace(text)
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			var view migration.SQLView
			out := mustRun(t, append([]string{"migrate", "sql", "-c", file, "-o", "json"}, strings.Fields(c.flags)...)...)
			if err := json.NewDecoder(strings.NewReader(out)).Decode(&view); err != nil {
				t.Fatalf("%v in:\n%s", err, out)
			}
			if got := setsInSQL(view.SQL); got != c.want {
				t.Errorf("sets = %s, want %s", got, c.want)
			}
			if strings.HasPrefix(c.want, "stream") && !strings.Contains(view.Insert, "outbox_events") {
				t.Errorf("insert = %q, want that of the outbox", view.Insert)
			}
			if strings.HasPrefix(c.source, sqlite) && c.flags == "" {
				execute(t, "sqlite:"+filepath.Join(dir, "shop.db"), view.SQL)
				wantOutput(t, mustRun(t, "migrate", "up", "-c", file), "nothing to do")
			}
		})
	}
}
