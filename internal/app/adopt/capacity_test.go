package adopt

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/rowstore"
)

func TestUnfitColumns(t *testing.T) {
	t.Parallel()
	const all = "postgres mysql mariadb sqlite"
	cases := []struct{ kinds, key, column, value, reason string }{
		{"mysql mariadb", "error", "failed_cause enum('INVALID_TOKEN', 'RETRY_EXCEEDED')", "null", "accepts only INVALID_TOKEN, RETRY_EXCEEDED"},
		{"postgres", "error", "failed_cause cause", "null", "accepts only INVALID_TOKEN"},
		{all, "error", "failed_cause varchar(40) check (failed_cause in ('A', 'B'))", "null", "accepts only A, B"},
		{all, "error", "failed_cause varchar(40)", "'INVALID_TOKEN'", "codes, such as INVALID_TOKEN"},
		{all, "error", "failed_cause varchar(40)", "'invalid_token'", "codes"},
		{all, "error", "failed_cause json", "null", ""},
		{all, "claimed_by", "locked_by json", "null", "JSON"},
		{all, "error", "failed_cause varchar(40)", "'Connection refused'", ""},
		{all, "error", "failed_cause varchar(40)", "'refused: HTTP 500'", ""},
		{all, "error", "failed_cause varchar(40), check (status <> 'DEAD' or failed_cause is not null)", "null", ""},
		{all, "result", "result varchar(9) check (result in ('OK', 'SKIPPED'))", "null", "accepts only OK, SKIPPED"},
		{"postgres mysql mariadb", "claimed_by", "locked_by varchar(16)", "null", "holds 16 characters"},
		{all, "claimed_by", "locked_by varchar(19)", "null", ""},
		{"mysql mariadb", "attempts", "attempts tinyint", "0", "only up to 127, and max_attempts is 130"},
		{all, "attempts", "attempts int check (attempts between 0 and 3)", "0", "only up to 3"},
		{all, "attempts", "attempts smallint check (attempts >= 0)", "0", ""},
	}
	for _, kind := range testkit.Form([]string{"postgres", "mysql"}, strings.Fields(all)) {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			db, dialect := open(t, kind)
			if kind == "postgres" {
				execScript(t, db, "create type cause as enum ('INVALID_TOKEN')")
			}
			for _, c := range cases {
				if !strings.Contains(c.kinds, kind) {
					continue
				}
				execScript(t, db, "drop table if exists t;\ncreate table t (id int primary key, payload text, status varchar(20), "+c.column+");\n"+
					"insert into t values (1, '{}', 'FAILED', "+c.value+"), (2, '{}', 'PROCESSING', null), (3, '{}', 'DONE', null), (4, '{}', 'PENDING', null)")
				name, configured := strings.Fields(c.column)[0], rowstore.Table{Name: "t", Workers: true}
				*settingOf(c.key).column(&configured) = name
				found, err := UnfitColumns(t.Context(), db, dialect, configured, 130)
				if err != nil || (len(found) == 0) != (c.reason == "") || len(found) > 0 && !strings.Contains(found[0].Evidence, c.reason) {
					t.Errorf("%s: got %v, %v; want the reason %q", c.column, found, err, c.reason)
				}
				r, err := Infer(t.Context(), db, dialect, "t", Facts{Tasks: true, MaxAttempts: 130, Counter: "attempts"})
				if err != nil {
					t.Fatal(err)
				}
				if chosen := settingOf(c.key).scalar(&r.Table) == name; chosen != (c.reason == "" && !strings.HasSuffix(c.column, "json")) {
					t.Errorf("%s: chosen = %v:\n%s", c.column, chosen, mappingText(r))
				}
			}
		})
	}
}
