package rowstore_test

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// proxiedTasks has outbox_tasks and the table of jobTable, and opens them through a proxy.
type proxiedTasks struct {
	*database
	proxy   *faults.Proxy
	distant *database
}

func jobTable(change ...func(*rowstore.Table)) rowstore.Table {
	table := rowstore.Table{Name: "jobs", Type: "task_type", Payload: "payload", Unordered: true, Attempts: "attempts", AttemptsCount: "claims",
		Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED"}, Error: "error", Result: "result",
		ClaimedBy: "claimed_by", ClaimedAt: "claimed_at", NextAttempt: "available_at", StuckAfter: time.Hour, Zone: "UTC", Unit: "ms"}
	for _, f := range change {
		f(&table)
	}
	return table
}

func onProxiedTasks(t *testing.T, servers []string, f func(*testing.T, *proxiedTasks)) {
	t.Helper()
	for _, server := range servers {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			db := kinds[strings.Replace(server, "PgBouncer", "Postgres", 1)](t)
			if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks}); err != nil {
				t.Fatal(err)
			}
			db.exec(t, `create table jobs (id serial primary key, task_type varchar(20) not null, payload text, group_key varchar(20), priority int not null default 0,
				status varchar(20) not null default 'PENDING', attempts int not null default 0, error text, result text,
				claimed_by varchar(40), claimed_at timestamp(6) null, available_at timestamp(6) null)`)
			db.exec(t, `create index jobs_next on jobs (status, available_at, id)`)
			dsn := db.dsn
			if server == "PgBouncer" {
				dsn = testdb.Pooler(t, testdb.DatabaseName(t, dsn))
			}
			address, err := url.Parse(dsn)
			if err != nil {
				t.Fatal(err)
			}
			proxy := faults.NewProxy(t, address.Host)
			address.Host = proxy.Addr()
			faults.Plaintext(address)
			f(t, &proxiedTasks{db, proxy, &database{dialect: db.dialect, dsn: address.String()}})
		})
	}
}

// insert adds n tasks. values has their group_key and available_at.
func (p *proxiedTasks) insert(t *testing.T, table string, n int, values string) {
	t.Helper()
	p.exec(t, `insert into `+table+` (task_type, group_key, available_at) values `+strings.Repeat(`, ('mail', `+values+`)`, n)[2:])
}

func TestRoundTripsPerClaim(t *testing.T) {
	t.Parallel()
	const plain, past, size = `'', null`, `'', '20200101'`, 5 // a past time, both as a date and as microseconds
	typed := onetype.Params{Type: "mail"}
	limited := onetype.Params{Type: "mail", Concurrency: []store.TaskConcurrency{{Limit: size}}, Cost: store.Rate{Every: time.Microsecond}}
	cases := []struct {
		name   string
		table  rowstore.Table
		values string
		params onetype.Params
		want   int
	}{
		{"one type", rowstore.OutboxTasks, plain, typed, 2},
		{"any type", rowstore.OutboxTasks, plain, onetype.Params{}, 2},
		{"delayed", rowstore.OutboxTasks, past, typed, 3},
		{"delayed, any type", rowstore.OutboxTasks, past, onetype.Params{}, 3},
		{"shared rate", rowstore.OutboxTasks, plain, onetype.Params{Type: "mail", Rates: []store.Rate{{Name: "mail", Every: time.Microsecond}}}, 2},
		{"two rates", rowstore.OutboxTasks, plain, onetype.Params{Type: "mail", Rates: []store.Rate{{Every: time.Microsecond}, {Name: "mail", Every: time.Microsecond}}}, 2},
		{"adopted, rate", jobTable(), plain, onetype.Params{Type: "mail", Rates: []store.Rate{{Every: time.Microsecond}}}, 3},
		{"one group", rowstore.OutboxTasks, `'a', null`, onetype.Params{Type: "mail", GroupLimit: size}, 3},
		{"shared slots and cost", rowstore.OutboxTasks, plain, limited, 2},
		{"adopted, shared slots and cost", jobTable(), plain, limited, 3},
		{"rate of a group", rowstore.OutboxTasks, `'a', null`, onetype.Params{Type: "mail", GroupLimit: size, GroupEvery: time.Microsecond}, 4},
		{"adopted", jobTable(), plain, typed, 3},
		{"adopted, delayed", jobTable(), past, typed, 4},
		{"adopted, without claimed_by", jobTable(func(m *rowstore.Table) { m.ClaimedBy = "" }), plain, typed, 3},
		{"adopted, claim order", jobTable(func(m *rowstore.Table) { m.ClaimOrder = []string{"priority desc"} }), plain, typed, 5},
		{"adopted, own limit", jobTable(func(m *rowstore.Table) { m.MaxRetries = "priority" }), plain, typed, 3},
		{"adopted, where", jobTable(func(m *rowstore.Table) { m.Where = "priority >= 0" }), plain, typed, 3},
		{"adopted, expression", jobTable(func(m *rowstore.Table) { m.Payload = rowstore.SQL("coalesce(payload, '{}')") }), plain, typed, 5},
	}
	servers := []string{"Postgres", "PgBouncer", "MySQL"}
	onProxiedTasks(t, testkit.Form(servers, append(servers, "MariaDB")), func(t *testing.T, p *proxiedTasks) {
		for _, c := range cases {
			q, n := p.distant.tasks(t, c.table, 0), size
			var counts []int // the lowest omits preparing statements, pings and periodic checks
			var successes []*store.TaskOutcome
			for range 8 {
				p.insert(t, c.table.Name, n, c.values)
				c.params.Size, c.params.Outcomes = n, successes
				before := p.proxy.RoundTrips()
				claimed, _, err := onetype.Take(t.Context(), q, c.params)
				counts = append(counts, p.proxy.RoundTrips()-before)
				if err != nil || len(claimed) != n || slices.ContainsFunc(successes, func(s *store.TaskOutcome) bool { return !s.Recorded }) {
					t.Fatalf("%s: claimed %d tasks: %v", c.name, len(claimed), err)
				}
				successes = nil
				for _, x := range claimed {
					successes = append(successes, &store.TaskOutcome{Task: x, Outcome: store.Outcome{State: store.Published, Attempts: 1, Message: x.Row}})
				}
			}
			got := slices.Min(counts[1:])
			if t.Logf("%s: %d", c.name, got); got > c.want {
				t.Errorf("%s: a claim takes %v round trips, want %d", c.name, counts, c.want)
			}
			p.expectColumn(t, `select count(*) from `+c.table.Name+` where status = 'DONE' and result = concat(id, '')`, fmt.Sprint(7*n))
			p.exec(t, `delete from `+c.table.Name)
		}
	})
}

func TestRoundTripsPerClaimOfGroups(t *testing.T) {
	t.Parallel()
	type load struct{ groups, tasks, batch, limit int }
	loads := []load{{10, 100, 5, 0}, {10, 100, 100, 0}, {500, 2, 5, 2}, {500, 2, 100, 2}}
	loads = testkit.Form(loads, append(loads, load{1, 1000, 100, 0}, load{10, 100, 5, 2}, load{500, 1, 50, 0}, load{500, 20, 100, 0}))
	servers := []string{"Postgres", "MySQL"}
	onProxiedTasks(t, testkit.Form(servers, append(servers, "PgBouncer", "MariaDB")), func(t *testing.T, p *proxiedTasks) {
		for _, l := range loads {
			p.exec(t, `delete from outbox_tasks`)
			q, params := p.distant.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "mail", GroupLimit: l.limit}
			var values []string
			for i := range l.groups * l.tasks {
				values = append(values, fmt.Sprintf(`('mail', 'g%d', 0, 'PENDING')`, i%l.groups))
			}
			for i := range 20 * l.limit { // full groups, among the others and with a higher priority
				values = append(values, fmt.Sprintf(`('mail', 'g%[1]d full', 0, 'RUNNING'), ('mail', 'g%[1]d full', %d, 'PENDING')`, i/2, i%2))
			}
			p.exec(t, `insert into outbox_tasks (task_type, group_key, priority, status) values `+strings.Join(values, ", "))
			var counts []int
			var successes []*store.TaskOutcome
			for range 8 {
				params.Size, params.Outcomes = l.batch, successes
				before := p.proxy.RoundTrips()
				claimed, _, err := onetype.Take(t.Context(), q, params)
				counts = append(counts, p.proxy.RoundTrips()-before)
				if err != nil || len(claimed) != l.batch {
					t.Fatalf("%+v: claimed %d tasks: %v", l, len(claimed), err)
				}
				successes = nil
				for _, x := range claimed {
					successes = append(successes, &store.TaskOutcome{Task: x, Outcome: store.Outcome{State: store.Published, Attempts: 1}})
				}
			}
			// The first claims also prepare statements, and cannot predict their queries.
			if t.Logf("%+v: %v", l, counts); slices.Min(counts) > 3 || counts[0] > 40 {
				t.Errorf("%+v: the claims take %v round trips, want 3", l, counts)
			}
		}
	})
}

// countConcurrent returns the round trips of a call for each task. The delay lets the calls share batches.
func (p *proxiedTasks) countConcurrent(tasks []*store.Task, call func(i int, x *store.Task)) int {
	var ready, calls sync.WaitGroup
	ready.Add(len(tasks))
	before := p.proxy.RoundTrips()
	p.proxy.SetDelay(10 * time.Millisecond)
	defer p.proxy.SetDelay(0)
	for i, x := range tasks {
		calls.Go(func() {
			ready.Done()
			ready.Wait()
			call(i, x)
		})
	}
	calls.Wait()
	return p.proxy.RoundTrips() - before
}

func TestRoundTripsOfOutcomesAndRenewals(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, testkit.Form([]string{"Postgres", "MySQL"}, []string{"Postgres", "PgBouncer", "MySQL", "MariaDB"}), func(t *testing.T, p *proxiedTasks) {
		for _, table := range []rowstore.Table{rowstore.OutboxTasks, jobTable()} {
			q := p.distant.tasks(t, table, 0)
			for _, n := range []int{10, 2000} {
				renewals, outcomes := p.renewAndEnd(t, q, n)
				t.Logf("%s, %d tasks: %d round trips for renewals, and %d for outcomes", table.Name, n, renewals, outcomes)
				// Each of the ten kinds of rows would add 200. The rest is a few batches, with their preparation.
				if renewals > 50 || outcomes > 100 {
					t.Errorf("%s: the round trips grow with the tasks", table.Name)
				}
			}
		}
	})
}

// renewAndEnd claims n tasks, and treats each according to the last digit of its row ID.
func (p *proxiedTasks) renewAndEnd(t *testing.T, q *rowstore.Tasks, n int) (renewals, outcomes int) {
	t.Helper()
	p.exec(t, `delete from `+q.Name)
	p.insert(t, q.Name, n, `'', null`)
	var tasks []*store.Task
	for len(tasks) < n {
		tasks = append(tasks, takeBatch(t, q, n)...)
	}
	digit := func(x *store.Task) int { return int(x.Row[len(x.Row)-1] - '0') }
	want := map[int]error{0: store.ErrFenced, 1: store.ErrCompleted}
	p.exec(t, `update `+q.Name+` set claimed_by = 'another' where id % 10 = 0`)
	p.exec(t, `update outbox_tasks set claimed_by = concat(claimed_by, '+') where id % 10 = 2`)
	p.exec(t, `update jobs set payload = 'changed' where id % 10 = 2`)
	for _, x := range tasks {
		if digit(x) != 1 {
			continue
		}
		if err := q.Complete(t.Context(), p.DB, x, x.Row); err != nil {
			t.Fatal(err)
		}
	}
	renewals = p.countConcurrent(tasks, func(_ int, x *store.Task) {
		if until, err := q.Renew(t.Context(), x); !errors.Is(err, want[digit(x)]) || err == nil && until.IsZero() {
			t.Errorf("row %s was renewed until %v: %v", x.Row, until, err)
		}
	})
	outcomes = p.countConcurrent(tasks, func(i int, x *store.Task) {
		o, delay := store.Outcome{State: store.Published, Attempts: 1, Message: x.Row}, time.Duration(i+1)*time.Hour
		switch digit(x) {
		case 4:
			o.State, o.Class = store.Failed, "other"
		case 5:
			o.State, o.Class, o.Due = store.Waiting, "other", delay
		case 6:
			o.State, o.Attempts, o.Due, o.Hold = store.Waiting, 0, delay, time.Microsecond
		case 7:
			o.State, o.Attempts, o.Interrupted = store.Waiting, 0, true
		case 8:
			o.State, o.Attempts = store.Pending, 0
		}
		if err := q.End(t.Context(), x, o); !errors.Is(err, want[digit(x)]) {
			t.Errorf("row %s: %v", x.Row, err)
		}
	})
	p.expectColumn(t, `select count(*) from `+q.Name+` where id % 10 = 0 and status = 'RUNNING' or id % 10 = 2 and status = 'PENDING'
		or id % 10 in (1, 3, 9) and status = 'DONE' and result = concat(id, '') or id % 10 in (6, 7, 8) and status = 'PENDING' and attempts = 0
		or (id % 10 = 4 and status = 'FAILED' or id % 10 = 5 and status = 'PENDING') and error = concat('other: ', id)`, fmt.Sprint(n))
	return renewals, outcomes
}

// The commit of a claim shares a request with its writes, so a lost response concerns both.
func TestClaimWithAnAmbiguousCommit(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		p.insert(t, "outbox_tasks", 1, `'', null`)
		q := p.distant.tasks(t, rowstore.OutboxTasks, 0)
		success := &store.TaskOutcome{Task: take(t, q), Outcome: store.Outcome{State: store.Published, Attempts: 1, Message: "the result"}}
		p.proxy.LoseAnswer(func(request []byte) bool { return strings.Contains(string(request), "the result") })
		if _, _, err := onetype.Take(t.Context(), q, onetype.Params{Outcomes: []*store.TaskOutcome{success}}); err == nil || success.Recorded {
			t.Fatalf("recorded is %v without a response: %v", success.Recorded, err)
		}
		if err := q.End(t.Context(), success.Task, success.Outcome); err != nil {
			t.Error(err)
		}
		p.expectColumn(t, `select concat(status, attempts) from outbox_tasks`, "DONE1")
	})
}
