package cli

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"
)

func TestAdoptReportsRowSecurity(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "lease_outbox",
		`create table lease_outbox (id bigserial primary key, org text, aggregate_id text, event_type text, payload text, published_at timestamptz);
		insert into lease_outbox values (1, 'east', 'l1', 'Signed', '{}', null);
		alter table lease_outbox enable row level security;
		create policy own_org on lease_outbox using (org = current_setting('app.org', true))`)
	expect := func(want bool, args ...string) {
		t.Helper()
		var out, errs strings.Builder
		runCommand(t.Context(), t, append([]string{"adopt", "--table", a.table}, args...), strings.NewReader(""), &out, &errs)
		if got := strings.Contains(out.String(), "# row-security:") && strings.Contains(out.String(), "bypassrls"); got != want || out.Len() == 0 {
			t.Errorf("%v: row security reported: %t, want %t\n%s%s", args, got, want, &out, &errs)
		}
	}
	expect(true, "--db", a.dsn) // the owner is exempt, but the relay may use another role
	file := a.configure(t)
	mustRun(t, "migrate", "up", "-c", file)

	role := "adopt_" + strings.ToLower(rand.Text())
	a.exec(t, "create role "+role+" login password 'test'; grant select, insert, update, delete on all tables in schema public to "+role)
	t.Cleanup(func() { a.exec(t, "drop owned by "+role+"; drop role "+role) })
	dsn, err := url.Parse(a.dsn)
	if err != nil {
		t.Fatal(err)
	}
	dsn.User = url.UserPassword(role, "test")
	setenv(t, "OUTRIDER_DSN", dsn.String())
	expect(true, "--db", dsn.String())
	expect(true, "--check", "-c", file)

	a.exec(t, "alter role "+role+" bypassrls")
	expect(false, "--check", "-c", file)
	if got := a.deliver(t, file, "published_at is null"); got != "{}" {
		t.Errorf("delivered %q", got)
	}
}
