package rowstore_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

const tenantEventsDDL = `create table tenant_events (id bigserial primary key, org text, "Sub ""Org""" text, payload text, published_at timestamptz);
	insert into tenant_events (org, payload) values ('east', '1')`

func tenantEvents(delivered string) rowstore.Table {
	table := rowstore.Table{Name: "tenant_events", Payload: "payload", Delivered: delivered}
	if delivered == "mark" {
		table.PublishedAt = "published_at"
	}
	return table
}

// withRelayRole returns a database whose stores connect as a role that owns no
// table. Its exec method still runs as the superuser.
func withRelayRole(t *testing.T) (db *database, role string) {
	t.Helper()
	db, role = onNewPostgres(t), "relay_"+strings.ToLower(rand.Text())
	if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks}); err != nil {
		t.Fatal(err)
	}
	db.exec(t, `create role `+role+` login password 'secret'; grant all on all tables in schema public to `+role+`;
		alter default privileges grant all on tables to `+role)
	t.Cleanup(func() { db.exec(t, `drop owned by `+role+`; drop role `+role) })
	u, err := url.Parse(db.dsn)
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.UserPassword(role, "secret")
	db.dsn = u.String()
	return db, role
}

// awaitResult calls f until its error matches want, which may be nil.
func awaitResult(t *testing.T, want error, f func() error) {
	t.Helper()
	testkit.Eventually(t, func() error {
		if err := f(); !errors.Is(err, want) {
			return fmt.Errorf("error = %v, want %v", err, want) //nolint:errorlint // either can be nil
		}
		return nil
	})
}

func TestRowSecurityPolicies(t *testing.T) {
	t.Parallel()
	db, role := withRelayRole(t)
	expand := strings.NewReplacer("POLICY1", "create policy p1 on tenant_events", "POLICY2", "create policy p2 on tenant_events",
		"TENANT", "org = current_setting('app.org', true)", "RELAY", role).Replace
	for _, c := range []struct {
		name, delivered, setup string
		want                   error
	}{
		{"no policy", "mark", ``, rowstore.ErrRowSecurity},
		{"tenant", "note", `POLICY1 using (TENANT)`, rowstore.ErrRowSecurity},
		{"other role", "mark", `POLICY1 to pg_monitor using (true)`, rowstore.ErrRowSecurity},
		{"update restricted", "mark", `POLICY1 for select using (true); POLICY2 for update using (TENANT)`, rowstore.ErrRowSecurity},
		{"update checked", "mark", `POLICY1 using (true) with check (TENANT)`, rowstore.ErrRowSecurity},
		{"delete restricted", "delete", `POLICY1 using (true); POLICY2 as restrictive for delete using (TENANT)`, rowstore.ErrRowSecurity},
		{"forced on owner", "mark", `alter table tenant_events owner to RELAY, force row level security`, rowstore.ErrRowSecurity},
		{"whole row", "mark", `POLICY1 using (tenant_events is not null)`, rowstore.ErrRowSecurity},
		{"quoted column", "mark", `POLICY1 using ("Sub ""Org""" is null or org = ') OR true OR (')`, rowstore.ErrRowSecurity},
		{"negation", "mark", `POLICY1 using (not (TENANT or false))`, rowstore.ErrRowSecurity},
		{"subquery", "mark", `POLICY1 using (exists (select from pg_roles where rolname = org or false))`, rowstore.ErrRowSecurity},
		{"role and tenant", "mark", `POLICY1 using (current_user = 'RELAY' and TENANT)`, rowstore.ErrRowSecurity},
		{"other role or tenant", "mark", `POLICY1 using (current_user = 'admin' or TENANT)`, rowstore.ErrRowSecurity},

		{"everything", "mark", `POLICY1 using (true)`, nil},
		{"everything for the role", "delete", `POLICY1 using (TENANT); POLICY2 to RELAY using (true)`, nil},
		{"inherited role", "mark", `grant pg_read_all_stats to RELAY; POLICY1 to pg_read_all_stats using (true)`, nil},
		{"role or tenant", "mark", `POLICY1 using (TENANT or (select current_user) = 'RELAY' and '{"org": 1}'::jsonb ? 'org')`, nil},
		{"delete not needed", "mark", `POLICY1 for select using (true); POLICY2 for update using (true)`, nil},
		{"update not needed", "delete", `POLICY1 for select using (true); POLICY2 for delete using (true)`, nil},
		{"writes not needed", "note", `POLICY1 for select using (true)`, nil},
		{"owner", "mark", `alter table tenant_events owner to RELAY`, nil},
		{"bypassrls", "mark", `alter role RELAY bypassrls`, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			db.exec(t, expand(`alter role RELAY nobypassrls; drop table if exists tenant_events; delete from outbox_row_done;`+
				tenantEventsDDL+`; alter table tenant_events enable row level security;`+c.setup))
			for _, inspect := range []bool{true, false} {
				s, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: db.dsn, Inspect: inspect}, tenantEvents(c.delivered))
				if err == nil {
					t.Cleanup(func() { _ = s.Close() })
				}
				if !errors.Is(err, c.want) || err != nil && !strings.Contains(outrider.Hint(err), "bypassrls") {
					t.Fatalf("Inspect %v: error = %v (%s), want %v", inspect, err, outrider.Hint(err), c.want)
				}
				if err == nil && !inspect {
					relays(t, s, memsink.New(memsink.Config{}))
					db.until(t, "the event is delivered", `select exists (select from outbox_row_done) or not exists (select from tenant_events where published_at is null)`)
				}
			}
		})
	}
}

func TestRowSecurityAllowsReadOnlyOperator(t *testing.T) {
	t.Parallel()
	db, role := withRelayRole(t)
	db.exec(t, `revoke update, delete on outbox_tasks from `+role+`; alter table outbox_tasks enable row level security;
		create policy reader on outbox_tasks for select using (true)`)
	if _, err := db.open(t, rowstore.OutboxTasks).(store.Inspector).Status(t.Context()); err != nil {
		t.Error(err)
	}
}

// The check does not look through views. That is safe while views cannot be adopted.
func TestRowSecurityCannotHideBehindView(t *testing.T) {
	t.Parallel()
	db, role := withRelayRole(t)
	db.exec(t, tenantEventsDDL+`; alter table tenant_events enable row level security; alter table tenant_events rename to secured;
		create view tenant_events as select * from secured; alter view tenant_events owner to `+role)
	if s, err := db.openTable(tenantEvents("mark")); err == nil {
		_ = s.Close()
		t.Error("opened a view that hides rows")
	}
}

func TestRowSecurityEnabledWhileRelaying(t *testing.T) {
	t.Parallel()
	db, _ := withRelayRole(t)
	db.exec(t, tenantEventsDDL)
	s := db.open(t, tenantEvents("mark")).(*rowstore.Store)
	relays(t, s, memsink.New(memsink.Config{}))
	status := func() error { _, err := s.Status(t.Context()); return err }
	for _, table := range []string{"tenant_events", "outbox_row_exceptions"} {
		db.until(t, "all events are delivered", `select every(published_at is not null) from tenant_events`)
		db.exec(t, `alter table `+table+` enable row level security`)
		awaitResult(t, rowstore.ErrRowSecurity, status)
		db.exec(t, `insert into tenant_events (payload) values ('2')`)
		db.exec(t, `create policy outrider on `+table+` using (true)`)
	}
	db.until(t, "delivery resumes", `select every(published_at is not null) from tenant_events`)
}

// A tentative claim writes nothing, and could otherwise be sent once the hidden row is visible again.
func TestRowSecurityIsCheckedOnlyIfAClaimFindsRows(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the age of the last check")
	db, _ := withRelayRole(t)
	db.exec(t, tenantEventsDDL)
	l := &proxiedLease{t: t, db: db}
	l.join(db.open(t, tenantEvents("mark")))
	db.exec(t, `alter table tenant_events enable row level security; create policy west on tenant_events using (org = 'west')`)
	time.Sleep(1100 * time.Millisecond)
	for _, want := range []error{nil, rowstore.ErrRowSecurity} {
		_, err := l.session.Claim(t.Context(), store.ClaimParams{Lease: l.lease, MaxRecords: 10, MaxBytes: 1 << 20, Tentative: true})
		if !errors.Is(err, want) {
			t.Fatalf("error = %v, want %v", err, want)
		}
		db.exec(t, `insert into tenant_events (org, payload) values ('west', '2')`)
	}
}

func TestRowSecurityEnabledWhileWorking(t *testing.T) {
	t.Parallel()
	db, _ := withRelayRole(t)
	q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
	db.exec(t, `alter table outbox_tasks enable row level security; create policy reader on outbox_tasks for select using (true)`)
	awaitResult(t, rowstore.ErrRowSecurity, func() error { _, _, err := onetype.Take(t.Context(), q, onetype.Params{}); return err })
	db.exec(t, `create policy writer on outbox_tasks for update using (true); insert into outbox_tasks (task_type) values ('mail')`)
	if take(t, q) == nil {
		t.Error("no task after the policy was added")
	}
	if _, err := q.Clean(t.Context(), 0); !errors.Is(err, rowstore.ErrRowSecurity) {
		t.Errorf("Clean without a DELETE policy: error = %v", err)
	}
}

// If hidden rows counted as deleted, they would be delivered again once visible.
func TestRowSecurityKeepsDeliveryRecords(t *testing.T) {
	t.Parallel()
	db, _ := withRelayRole(t)
	db.exec(t, tenantEventsDDL)
	stop := relays(t, db.open(t, tenantEvents("note")), memsink.New(memsink.Config{}))
	db.until(t, "the event is delivered", `select count(*) = 1 from outbox_row_done`)
	stop()
	s := db.open(t, tenantEvents("note")).(store.Maintainer)
	db.exec(t, `alter table tenant_events enable row level security`)
	if err := s.Maintain(t.Context()); !errors.Is(err, rowstore.ErrRowSecurity) {
		t.Errorf("Maintain: error = %v", err)
	}
	if n := db.text(t, `select count(*) from outbox_row_done`); n != "1" {
		t.Errorf("%s delivery records, want 1", n)
	}
}
