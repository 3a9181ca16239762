package adopt

import (
	"database/sql"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// configured is a mapping of table t, as the keys of a configuration file.
type configured struct {
	db      *sql.DB
	dialect outrider.Dialect
	workers bool
	keys    map[string]string
}

// with returns the mapping with other values for some keys. An empty value removes its key.
func (c configured) with(pairs ...string) configured {
	c.keys = maps.Clone(c.keys)
	for pair := range slices.Chunk(pairs, 2) {
		c.keys[pair[0]] = pair[1]
	}
	maps.DeleteFunc(c.keys, func(_, value string) bool { return value == "" })
	return c
}

// judge loads the mapping, and returns its findings by name.
func (c configured) judge(t *testing.T) map[string]Finding {
	t.Helper()
	address := map[outrider.Dialect]string{outrider.Postgres: "dsn: postgres://x/x", outrider.MySQL: "dsn: mysql://x/x", outrider.SQLite: "path: x"}[c.dialect]
	text := fmt.Sprintf("sources:\n- name: x\n  %s: {%s}\n  table:\n    name: t\n", c.dialect, address)
	for key, value := range c.keys {
		text += "    " + key + ": " + value + "\n"
	}
	if c.workers {
		text += "workers: [{name: out, url: \"https://app.example/tasks\"}]\n"
	} else {
		text += "  retention: {published: 7d}\ndestinations: [{name: out, log: {}}]\n"
	}
	file, err := config.Parse("x.yaml", []byte(text), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	r, err := Judge(t.Context(), c.db, c.dialect, *file.Sources[0].Table)
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	found := map[string]Finding{}
	for _, f := range r.Finding {
		found[f.Name] = f
	}
	return found
}

// follow applies the fix of a finding. If it asks for another column, that has the prefix spare_.
func (c configured) follow(t *testing.T, f Finding) configured {
	t.Helper()
	if m := regexp.MustCompile(`^remove (\w+) from the mapping`).FindStringSubmatch(f.Fix); m != nil {
		return c.with(m[1], "")
	}
	if m := regexp.MustCompile(`^map another column as (\w+)`).FindStringSubmatch(f.Fix); m != nil {
		return c.with(m[1], "spare_"+m[1])
	}
	if m := regexp.MustCompile(`^set (\w+): (.*?); `).FindStringSubmatch(f.Fix); m != nil {
		return c.with(m[1], m[2])
	}
	t.Fatalf("cannot follow %+v", f)
	return c
}

// newConfigured creates an empty table, and returns its mapping for a relay.
func newConfigured(t *testing.T, kind string) configured {
	t.Helper()
	db, dialect := open(t, kind)
	execScript(t, db, strings.ReplaceAll(`create table t (id int primary key, payload text, kind varchar(9), status varchar(20), tries int, max_tries int,
		budget int default 3, note varchar(99), owner varchar(30), version int, taken_at TIME, retry_at TIME, done_at TIME, created_at TIME,
		spare_attempts int, spare_claimed_at TIME, spare_published_at TIME)`, "TIME", map[bool]string{true: "datetime(6)", false: "timestamp"}[dialect == outrider.MySQL]))
	return configured{db: db, dialect: dialect, keys: map[string]string{"payload": "payload", "status": "{publishing: RUNNING, failed: FAILED}", "attempts": "tries", "error": "note",
		"claimed_by": "owner", "claimed_at": "taken_at", "published_at": "done_at", "created_at": "created_at", "version": "version"}}
}

func TestValuesInPendingRows(t *testing.T) {
	t.Parallel()
	const created, later, earlier, future = "'2024-06-01 10:00:00.25'", "'2024-06-01 10:00:01'", "'2024-05-01 00:00:00'", "'2090-01-01 00:00:00'"
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
		relay := newConfigured(t, kind)
		worker := relay
		worker.workers = true
		for _, c := range []struct {
			name    string
			mapping configured
			set     string
			want    string
		}{
			{"outage", relay, "note = 'unreachable: connection refused'", ""},
			{"reset after delivery", relay, "note = 'Timeout', owner = 'pod-1', taken_at = " + later + ", done_at = " + later, "delivered-pending"},
			{"snoozed", worker, "version = 2, owner = 'outrider-1', taken_at = " + future, ""},
			{"interrupted", worker.with("version", ""), "taken_at = " + earlier, ""},
			{"claim time on insert", worker, "taken_at = " + later, "new-tasks-delayed"},
			{"claim time on insert without a version", worker.with("version", ""), "taken_at = " + created, "new-tasks-delayed"},
			{"remark", relay, "note = 'call first'", "application-data"},
			{"owner", relay, "owner = 'ann'", "application-data"},
			{"appointment", relay, "taken_at = " + future, "application-data"},
			{"past appointment", relay, "taken_at = " + later, "application-data"},
			{"requeued with its claim", relay, "owner = 'outrider-1', taken_at = " + later, ""},
			{"appointment of a task", worker.with("next_attempt", "retry_at"), "taken_at = " + future, "application-data"},
			{"budget", relay.with("attempts", "budget"), "kind = null", "application-data"},
			{"budget of a task", worker.with("attempts", "budget"), "kind = null", "application-data"},
			{"time of the business event", relay, "done_at = " + earlier, "application-data"},
			{"delivery time on insert", relay, "done_at = " + created, "application-data"},
			{"only time for retention", relay.with("created_at", "", "claimed_at", ""), "done_at = " + future, "application-data"},
		} {
			execScript(t, relay.db, "delete from t;\ninsert into t (id, payload, status, tries, version, created_at) values (1, '{}', 'PENDING', 0, 0, "+created+");\nupdate t set "+c.set)
			found := c.mapping.judge(t)
			for _, name := range []string{"application-data", "delivered-pending", "new-tasks-delayed"} {
				if f, ok := found[name]; ok != (name == c.want) {
					t.Errorf("%s: %s: want %q, got %s: %+v", kind, c.name, c.want, name, f)
				}
			}
			if f, ok := found["application-data"]; ok {
				if again, ok := c.mapping.follow(t, f).judge(t)[f.Name]; ok {
					t.Errorf("%s: %s: after %q: %+v", kind, c.name, f.Fix, again)
				}
			}
		}
	}
}

func TestClaimWithoutATimeKeepsARequiredStatus(t *testing.T) {
	t.Parallel()
	unclaimed := newConfigured(t, "sqlite").with("claimed_at", "", "claimed_by", "")
	for _, c := range []struct {
		mapping configured
		movable bool
	}{{unclaimed, true}, {unclaimed.with("claimed_by", "owner"), false}, {unclaimed.with("attempts_count", "claims"), false}} {
		fix := c.mapping.judge(t)["no-claim-time"].Fix
		if strings.Contains(fix, "move RUNNING") != c.movable {
			t.Errorf("%v: %s", c.mapping.keys, fix)
		} else if c.movable {
			c.mapping.with("status", "{pending: [PENDING, RUNNING], failed: FAILED}").judge(t)
		}
	}
}
