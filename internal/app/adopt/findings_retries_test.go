package adopt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestConditionsThatExcludeRetries(t *testing.T) {
	t.Parallel()
	const name = "retries-excluded"
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "mariadb", "sqlite") {
		relay := newConfigured(t, kind).with("next_attempt", "retry_at")
		worker := relay
		worker.workers = true
		check := func(mapping configured, want bool, conditions ...string) {
			t.Helper()
			for _, condition := range conditions {
				mapping = mapping.with("where", fmt.Sprintf("%q", condition))
				f, found := mapping.judge(t)[name]
				if found != want {
					t.Errorf("%s: %s: want a finding: %t, got %+v", kind, condition, want, f)
				} else if found {
					fixed := mapping.follow(t, f)
					if _, again := fixed.judge(t)[name]; again || strings.HasPrefix(condition, "kind") != strings.Contains(fixed.keys["where"], "kind") {
						t.Errorf("%s: %s: the fix leaves %q", kind, condition, fixed.keys["where"])
					}
				}
			}
		}
		for range 2 { // without and with rows
			check(worker, true, "taken_at is null", "t.TAKEN_AT IS NULL", "not (taken_at is not null)", "owner is null", "kind = 'a' and taken_at is null and tries = 0",
				"tries = 0 and taken_at is null or tries > 0 and taken_at < current_timestamp")
			check(relay, true, "note is null", "note = ''", "coalesce(note, '') = ''", "tries = 0", "tries = '0'", "0 = tries", "tries < 1", "tries <= 0", "tries in (0)",
				"tries is null or tries = 0", "tries is null", "retry_at is null", "version = 0", "kind = 'a' AND (note IS NULL)")
			check(worker, false, "tries < 5", "tries < 2", "coalesce(tries, 0) <= 4", "tries < max_tries", "kind = 'a'", "kind = 'tries = 0'", "done_at is null",
				"taken_at is null or taken_at < current_timestamp", "tries = 0 or retry_at <= current_timestamp", "note is null or note not like 'fatal%'", "tries < 5 or kind = 'a'")
			check(relay, false, "taken_at is null", "owner is null")
			check(relay.with("error", ""), false, "note is null")
			execScript(t, relay.db, "delete from t;\ninsert into t (id, kind, status, tries, max_tries) values (1, 'a', 'PENDING', 1, 1), (2, 'b', 'PENDING', 0, 1)")
		}
		for condition, column := range map[string]string{"(kind = 'b' and tries = 0)": "tries", "kind = 'a' and note is null or kind = 'b'": "note"} {
			if f := relay.with("where", fmt.Sprintf("%q", condition)).judge(t)[name]; !strings.HasPrefix(f.Fix, "rewrite where without "+column+";") {
				t.Errorf("%s: %s: the fix must keep the other conditions: %+v", kind, condition, f)
			}
		}
	}
}

func TestExceptThatExcludesRetries(t *testing.T) {
	t.Parallel()
	relay := newConfigured(t, "sqlite")
	worker := relay
	worker.workers = true
	for _, c := range []struct {
		mapping configured
		want    string
	}{
		{relay.with("except", "[kind, note]"), "remove note from except"},
		{worker.with("except", "[taken_at, note]"), "remove taken_at, note from except"},
		{relay.with("except", "[kind, taken_at]"), ""},
	} {
		if fix, _, _ := strings.Cut(c.mapping.judge(t)["retries-excluded"].Fix, ";"); fix != c.want {
			t.Errorf("%s: got the fix %q, want %q", c.mapping.keys["except"], fix, c.want)
		}
	}
}
