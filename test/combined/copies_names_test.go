package combined

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func (c *copiedTable) awaitFailedCopies(n int) {
	c.t.Helper()
	testkit.Eventually(c.t, func() error {
		if out := c.run(superuser, "list", "--state", "failed", "--source", "shop.copies"); strings.Count(out, "FAILED") != n {
			return fmt.Errorf("want %d FAILED copies:\n%s", n, out)
		}
		return nil
	})
}

// TestCommandsUseTheIDsOfTheAdoptedTable has rows 5 to 13 as the copies 1 to 9. Billing rejects row 8, which blocks row 9.
func TestCommandsUseTheIDsOfTheAdoptedTable(t *testing.T) {
	t.Parallel()
	for _, dialect := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			var repaired atomic.Bool
			billing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "order-8") && !repaired.Load() {
					w.WriteHeader(http.StatusUnprocessableEntity)
				}
			}))
			t.Cleanup(billing.Close)
			c := newOrders(t, dialect)
			token, port := access.NewToken(), testdb.AssignedPort(t)
			c.top = fmt.Sprintf("admin: {listen: '127.0.0.1:%d', tokens: [{name: test, role: operator, payloads: true, hash: %q}]}", port, access.HashToken(token))
			c.writeFile("token", token)
			destinations := []string{"orders", fmt.Sprintf("billing, from: now, to: %q, http: {allow: [127.0.0.1/32]}", billing.URL)}
			c.configure(destinations...)
			for row := 1; row <= 13; row++ {
				if row == 5 {
					c.db.exec(superuser, "update shop_outbox set status = 'PUBLISHED'")
					c.run(superuser, "migrate", "up")
				}
				c.db.exec(superuser, `insert into shop_outbox (aggregate_id, event_key, event_type, payload) values ('a', 'key-%d', 'Placed', '{"name": "order-%d"}')`, row/2, row)
			}
			c.configure("orders", strings.Replace(destinations[1], "from: now, ", "", 1)) // the relay's first start excludes no copy
			c.start(superuser)
			eventID := ""
			for _, m := range c.awaitIDs("orders", 9) {
				if strings.Contains(m.line, "order-8") {
					eventID = m.ID
				}
			}
			c.awaitFailedCopies(1)
			c.awaitPublished("orders", 13)
			c.awaitPublished("billing", 7)

			words := func(command string) []string { return strings.Fields(strings.ReplaceAll(command, "'", "")) }
			next := func(output string) string {
				return output[strings.LastIndex(output, "next: outrider ")+len("next: outrider "):]
			}
			run := func(command string) string {
				t.Helper()
				out, err := c.command(words(command)...).CombinedOutput()
				if err != nil {
					return fmt.Sprintf("%s%v", out, err)
				}
				return string(out)
			}
			local, remote := " -c "+string(superuser)+".yaml", fmt.Sprintf(" --server http://127.0.0.1:%d --token-file token", port)
			resumeDelay := c.db.suspendDelay()
			for _, on := range []string{local, remote} {
				for command, want := range map[string][]string{
					"explain 8 --destination billing":             {eventID + ", row 8,", "billing: FAILED"},
					"explain 9 --destination billing":             {"row 9,", "row 8 "},
					"explain 2 --destination billing":             {"not found", "exit status 1"},
					"explain 8 --source shop.copies":              {"row 8,", "billing: P"},
					"explain " + eventID:                          {"orders: PUBLISHED", "billing: FAILED"},
					"trace 8 --destination billing":               {eventID, "written as row 8"},
					"show 2":                                      {"order-2", "orders: PUBLISHED"},
					"show 9":                                      {"held behind 8"},
					"failures":                                    {"source shop, billing", "row 8: "},
					"list --state failed":                         {"\n8 ", eventID},
					"list --where id:" + eventID:                  {"PUBLISHED", "FAILED"},
					"skip 4 --destination billing":                {"not found", "exit status 1"},
					"redrive --where row:8 --dry-run":             {"billing (1)", "8 to 8"},
					"replay --where row:6 --dry-run":              {"ambiguous", "--destination orders", "--destination billing", "exit status 2"},
					"discard --where row:8..9 --copies --dry-run": {"billing (1)", "8 to 8"},
				} {
					wantText(t, command+on+"\n"+run(command+on), want...)
				}
				wantText(t, run(next(run("failures"+on))), "order-8", "billing: FAILED")
			}
			resumeDelay()
			wantText(t, run("cleanup pause --source shop --reason hold"+local), "shop.copies", "hold")
			wantText(t, run("cleanup history --source shop"+remote), "shop.copies", "hold")
			wantText(t, run("cleanup resume --source shop"+local), "source shop.copies, table outbox_events: lifted the pause")

			repaired.Store(true)
			start := words(next(run("redrive --where row:8 --dry-run" + remote)))
			wantText(t, run("redrive --reason test --token "+start[2]+local), "1 of 1 succeeded", "8 to 8")
			wantText(t, run("ops show --items all "+start[2]+remote), "\n8 ", eventID)
			wantText(t, run("ops list"+local), start[2])
			wantText(t, run("audit list --operation "+start[2]+local), "redrive")

			c.source = "retention: {published: 1s, archive: {dir: archives}}"
			c.configure(destinations...)
			testkit.Eventually(t, func() error {
				if out := run("cleanup run" + local); c.copyCount("1 = 1") > 0 {
					return fmt.Errorf("the copies are not archived: %s", out)
				}
				return nil
			})
			wantText(t, run("replay --from-archive --destination billing --where row:8..13 --dry-run"+local), "billing (6)", "\n8 ")
			if out := run("archive verify" + local); strings.Contains(out, "exit status") || !strings.Contains(out, "shop.copies") {
				t.Errorf("want all archives verified:\n%s", out)
			}
			check(t, os.RemoveAll(c.path("archives/shop.copies")))
			missing := run("archive verify" + local)
			name := regexp.MustCompile(`\d{8}T\S+`).FindString(missing)
			wantText(t, missing, name+" is missing", "archive forget "+name+local+" --source shop.copies", "exit status 1")
		})
	}
}
