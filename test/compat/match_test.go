package compat

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

// The released relay excludes events after the new one has left. Its grants must be enough to record that period.
func TestEventsThatAReleasedRelayExcludedAreReported(t *testing.T) {
	t.Parallel()
	for _, database := range []string{"Postgres", "MySQL", "MySQLStream", "SQLite"} {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d, sources := newDeployment(t, database), []string{"native", "adopted"}
			d.migrate(tenthRelease, "ops")
			user := d.restrict()
			d.configure(strings.ReplaceAll(bothTables, "WEBHOOK", `WEBHOOK, match: "aggregate_id:a"`))
			for _, source := range sources {
				d.grant(tenthRelease, user, source, "--with", strings.Join(append([]string{"ops"}, d.layoutSets...), ","))
			}
			stop := d.startRelay(tenthRelease)
			d.awaitCount(2, "select distinct table_name from outbox_samples where tier = 2")
			d.configure(strings.ReplaceAll(bothTables, "WEBHOOK", `WEBHOOK, match: "aggregate_id:a,b"`))
			interrupt := d.startRelay(current)
			d.awaitCount(2, "select 1 from outbox_samples where tier = 3")
			d.check(interrupt(syscall.SIGTERM)) // the released relay gets all lanes, and the period must survive
			d.enqueue(tenthRelease, "b", "first")
			d.enqueue(tenthRelease, "c", "unwanted")
			d.enqueue(tenthRelease, "b", "second")
			for _, source := range sources {
				testkit.Until(t, "the events are excluded", func() bool {
					return len(query[struct{ Entries []entry }](d, current, source, "list", "--state", "excluded").Entries) == 3
				})
			}
			d.start(current, "run", "--watch", "-c", d.config)
			d.check(stop(syscall.SIGTERM))
			d.awaitCount(4, "select 1 from outbox_samples where tier = 3")
			for _, source := range sources {
				d.replayMissed(source)
			}

			writeFile(t, d.config, strings.ReplaceAll(readFile(t, d.config), "a,b", "a,b,d"))
			d.awaitCount(2, `select distinct table_name from outbox_samples where tier = 3 and measurements like '%"final":"aggregate_id:a,b,d"%'`)
		})
	}
}

// replayMissed runs the command that status prints.
func (d *deployment) replayMissed(source string) {
	d.t.Helper()
	var status string
	testkit.Eventually(d.t, func() error {
		if status = d.operate(current, source, "status"); !strings.Contains(status, "outrider replay") {
			return fmt.Errorf("status proposes no replay:\n%s", status)
		}
		return nil
	})
	command := regexp.MustCompile(`outrider replay --destination (\w+) --where '(.*?)' --dry-run`).FindStringSubmatch(status)
	if command == nil || !strings.Contains(status, fmt.Sprintf("2 events for %s were excluded", source)) {
		d.t.Fatal("status does not report the two events")
	}
	preview := query[ops.Preview](d, current, source, "replay", "--destination", command[1], "--where", command[2], "--dry-run")
	d.operate(current, source, "replay", "--token", preview.Token, "--reason", "deployment")
	if got := slices.DeleteFunc(d.webhook.take(), func(p string) bool { return p == "" }); !slices.Equal(got, []string{source + "-first", source + "-second"}) {
		d.t.Errorf("the replay delivered %q", got)
	}
	if status = d.operate(current, source, "status"); strings.Contains(status, "matches") {
		d.t.Errorf("after the replay:\n%s", status)
	}
}
