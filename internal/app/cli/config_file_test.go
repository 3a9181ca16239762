package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestWatch(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		dir := t.TempDir()
		configFor := func(log string) string {
			r.destinations = fmt.Sprintf(`{name: orders, log: {file: %q}, from: earliest}`, filepath.Join(dir, log))
			return r.config(t, "")
		}
		sentTo := func(log string) int {
			data, _ := os.ReadFile(filepath.Join(dir, log)) // a missing file has no events
			return strings.Count(string(data), "\n")
		}
		file := configFor("old")
		replace := func(with string) {
			if err := os.Rename(with, file); err != nil {
				t.Fatal(err)
			}
		}
		p := retentionRelay{process: start(t, "run", "--watch", "-c", file)}
		p.url = "http://" + p.wait(t, `msg=relaying .*address=(\S+)`)

		for _, invalid := range []string{writeVerbatim(t, "sources: ["), configFor("missing/log")} {
			replace(invalid)
			p.wait(t, "reload failed")
		}
		total := 10
		enqueue(t, r.owner, total)
		testkit.Until(t, "the old configuration delivers", func() bool { return sentTo("old") == total })

		replace(configFor("new"))
		testkit.Until(t, "the new configuration delivers", func() bool {
			enqueue(t, r.owner, 5)
			total += 5
			if code, _ := get(t, p.url+"/healthz"); code != http.StatusOK {
				t.Fatalf("/healthz returned %d during the reload", code)
			}
			return sentTo("new") > 0
		})
		testkit.Until(t, "all events are sent", func() bool { return sentTo("old")+sentTo("new") >= total })
		p.stop(t)
		if got := sentTo("old") + sentTo("new"); got != total {
			t.Errorf("sent %d events, want %d", got, total)
		}
	})
}
