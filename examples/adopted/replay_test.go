package adopted_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// Each of three archives has the ten rows of one day.
func TestRunbookSelectsAnArchivedPeriod(t *testing.T) {
	t.Parallel()
	_, steps, _ := strings.Cut(doctest.Read(t, "docs/runbook/replay-range.md").Text, "id=archive\n")
	for s, destination := range map[system]string{websiteTasks: "", postgresOrders: "--destination events", shopEvents: "--destination events"} {
		t.Run(s.folder, func(t *testing.T) {
			t.Parallel()
			h := newHistory(t, s)
			if s != shopEvents {
				text, err := os.ReadFile(h.config)
				h.check(err)
				text = regexp.MustCompile(`retention:\n( +)`).ReplaceAll(text, fmt.Appendf(nil, "${0}archive: {dir: %q}\n${1}", t.TempDir()))
				h.check(os.WriteFile(h.config, text, 0o600))
			}
			stop := h.run()
			h.awaitRows(1, "outbox_cleanup_runs where finished_at > 0")
			stop()
			for i := range 3 {
				h.add(10*i+1, 10*i+10, "'"+s.finished+"'", fmt.Sprint((60-10*i)*86400))
				h.command("cleanup", "run")
			}
			commands := strings.Split(strings.NewReplacer("outrider ", "", "SINCE", "55d", "UNTIL", "45d", "--destination DESTINATION", destination).Replace(steps), "\n")
			name := regexp.MustCompile(`\d{8}T\S+`)
			listed := name.FindAllString(h.output("NAME", strings.Fields(commands[0])...), -1)
			preview := h.output(" 10, with ", strings.Fields(commands[1])...)
			if len(listed) != 1 || strings.Join(name.FindAllString(preview, -1), " ") != listed[0] {
				t.Errorf("listed %v, and previewed:\n%s", listed, preview)
			}
			if s == websiteTasks { // its table has no payload
				stop = h.run()
				h.command("replay", "--token", regexp.MustCompile(`op-\w+`).FindString(preview), "--reason", "test", "--canary", "0", "--detach")
				h.awaitRows(1, s.table+" where website_id = unhex(md5(11))")
				stop()
			}
			const absent = "0198c0de-0000-7000-8000-000000000007"
			h.output("replay --from-archive", "list", "--key", absent)
			h.output("replay --from-archive", "show", absent)
			h.output("not a period", "archive", "list", "--since", "1d", "--until", "2d")
			if page := h.page("/retention"); !regexp.MustCompile(`created [\d :-]+ to [\d :-]+ UTC`).MatchString(page) {
				t.Errorf("the console shows no period:\n%s", page)
			}
		})
	}
}

// The archive then has no name for the destination.
func TestReplayOfRowsArchivedBeforeTheFirstRelay(t *testing.T) {
	t.Parallel()
	h := newHistory(t, shopEvents)
	h.add(1, 10, "'"+shopEvents.finished+"'", fmt.Sprint(60*86400))
	h.command("cleanup", "run")
	stop := h.run()
	h.awaitRows(1, "outbox_row_leases where owner is not null")
	stop()
	h.output("may_duplicate", "replay", "--from-archive", "--all", "--dry-run")
}
