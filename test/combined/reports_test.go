package combined

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestReportsKnowWhatHasHappened(t *testing.T) {
	t.Parallel()
	eachLayout(t, []layout{postgresStream, postgresAdopted}, func(t *testing.T, g *guest) {
		see := func(pattern string, args ...string) {
			t.Helper()
			testkit.Eventually(t, func() error {
				if r := g.local(grants.Viewer, args...); !regexp.MustCompile(pattern).MatchString(r.stdout) {
					return fmt.Errorf("want %q in %v", pattern, r)
				}
				return nil
			})
		}
		edit := func(name, from, to string) {
			text, err := os.ReadFile(g.path(name))
			check(t, err)
			g.writeFile(name, strings.Replace(string(text), from, to, 1))
		}
		g.prepare()
		edit("relay.yaml", "\nadmin:", "\nmetrics: {sample_every: 5s}\nadmin:")
		g.add("old", 1, false)
		g.db.exec(superuser, "update %s set created_at = created_at - interval '3' day", g.table())
		g.startRelay()
		see(`last delivery to orders: +(?:at most )?\S+ ago`, "status")
		testkit.Until(t, "the event is archived", func() bool { return g.local(grants.Operator, "cleanup", "run").code == 0 && g.count(g.table()) == 0 })

		g.run(grants.Operator, "pause", "orders", "--reason", "test")
		preview := g.remote(access.Operator, "replay", "--all", "--from-archive", "--dry-run", "-o", "json").want(t, 0)
		token := decode[struct{ Token string }](t, preview).Token
		g.remote(access.Operator, "replay", "--token", token, "--reason", "test", "--detach").want(t, 0)
		see("replay "+token+` is running(?s:.*)\norders +[\d.ms]+s `, "status")
		if out := g.remote(access.Viewer, "status").want(t, 0); strings.Contains(out, "BREACHED") || !strings.Contains(out, token) {
			t.Errorf("the replay is late, or is not named:\n%s", out)
		}

		edit("viewer.yaml", "/events", "/moved")
		var row string
		check(t, g.db.connect(superuser).QueryRow("select id from "+g.table()).Scan(&row))
		const differs = `/events in the running process \S+, but \S+/moved in this configuration`
		see(differs, "status")
		see(differs, "doctor", "-o", "json")
		g.run(grants.Operator, "resume", "orders")
		see(`reported success.*`+differs, "explain", row, "-o", "json")
	})
}
