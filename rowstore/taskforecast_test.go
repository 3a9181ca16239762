package rowstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func claimsOf(types ...string) (claims []store.TypeParams) {
	for _, name := range types {
		claims = append(claims, store.TypeParams{Type: name})
	}
	return claims
}

// outlook returns whether a forecast has a task of a type "now", "soon" or "never". It claims one that is due now.
func outlook(t *testing.T, q store.Tasks, taskType string) string {
	t.Helper()
	result := "never"
	for _, within := range []time.Duration{time.Minute, 0} {
		due := q.Forecast(t.Context(), claimsOf("other", taskType), within)
		if len(due) != 2 || due["other"] {
			t.Fatalf("within %v: forecast %v", within, due)
		}
		if within == 0 && due[taskType] && result == "soon" {
			if take(t, q, taskType) == nil {
				t.Fatal("the forecast shows a task that cannot be claimed")
			}
			result = "now"
		} else if due[taskType] {
			result = "soon"
		}
	}
	return result
}

func TestForecastOfOutboxTasks(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		table := rowstore.OutboxTasks
		table.StuckAfter = time.Hour
		q := db.tasks(t, table, 0)
		for _, c := range []struct {
			status, column string
			in             time.Duration
			want           string
		}{
			{"PENDING", "claimed_at", 0, "now"},
			{"PENDING", "available_at", -time.Second, "now"},
			{"PENDING", "available_at", 55 * time.Second, "soon"},
			{"PENDING", "available_at", time.Hour, "never"},
			{"RUNNING", "claimed_at", -2 * time.Hour, "now"},
			{"RUNNING", "claimed_at", 55*time.Second - time.Hour, "soon"},
			{"RUNNING", "claimed_at", 0, "never"},
			{"FAILED", "available_at", -time.Hour, "never"},
		} {
			for _, taskType := range []string{"mail", ""} {
				db.exec(t, `delete from outbox_tasks`)
				db.exec(t, fmt.Sprintf(`insert into outbox_tasks (task_type, status, %s) values ('mail', '%s', %s)`, c.column, c.status, db.taskTime(c.in)))
				if got := outlook(t, q, taskType); got != c.want {
					t.Errorf("type %q, %+v: got %s", taskType, c, got)
				}
			}
		}
	})
}

func TestForecastOfAnAdoptedTable(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		table := websites
		table.MinAge = 2 * time.Minute
		q := db.tasks(t, table, 10*time.Minute)
		for _, c := range []struct {
			status             string
			attempted, created int // seconds ago
			want               string
		}{
			{"PENDING", 0, 900, "now"}, {"PENDING", 0, 65, "soon"},
			{"PENDING", 601, 900, "now"}, {"PENDING", 545, 900, "soon"}, {"PENDING", 1, 900, "never"},
			{"PROCESSING", 301, 900, "now"}, {"PROCESSING", 245, 900, "soon"}, {"PROCESSING", 1, 900, "never"},
			{"COMPLETED", 800, 900, "never"},
		} {
			db.exec(t, `delete from `+table.Name)
			db.website(t, c.status, 0, c.attempted, c.created)
			if got := outlook(t, q, "Classify"); got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestIdleTypesShareOneRoundTrip(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		for _, table := range []rowstore.Table{rowstore.OutboxTasks, jobTable()} {
			q := p.distant.tasks(t, table, 0)
			var counts []int // the lowest omits preparing statements, pings and periodic checks
			for range 8 {
				before := p.proxy.RoundTrips()
				if due := q.Forecast(t.Context(), claimsOf(strings.Split("abcdefghij", "")...), 0); len(due) != 10 || due["j"] {
					t.Fatal(due)
				}
				counts = append(counts, p.proxy.RoundTrips()-before)
			}
			if slices.Min(counts) != 1 {
				t.Errorf("%s: round trips for ten types: %v", table.Name, counts)
			}
		}
		if p.dialect != outrider.Postgres {
			return
		}
		p.insert(t, "jobs", 1, `'', null`)
		p.exec(t, `create type kind as enum ('mail'); alter table jobs alter task_type type kind using task_type::kind`)
		q := p.tasks(t, jobTable(), 0)
		if due, known := q.Forecast(t.Context(), claimsOf("not in the enum", "mail"), 0)["mail"]; known && !due || take(t, q, "mail") == nil {
			t.Error("the error of one type has stopped another")
		}
	})
}
