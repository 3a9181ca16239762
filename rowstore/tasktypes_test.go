package rowstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// typesNamed returns the parts of a claim for some types, each with the limits that limit gives it.
func typesNamed(limit func(*store.TypeParams), names ...string) []store.TypeParams {
	types := make([]store.TypeParams, len(names))
	for i, name := range names {
		types[i].Type = name
		if limit != nil {
			limit(&types[i])
		}
	}
	return types
}

// expectClaim makes a claim, and compares the number of tasks and the reason of each type with a text such as "2 concurrency, 0".
func expectClaim(t *testing.T, q store.Tasks, p store.TakeParams, want string) []store.TakeResult {
	t.Helper()
	results, err := q.Take(t.Context(), p)
	noError(t, err)
	var got []string
	for i, result := range results {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%d %s", len(result.Tasks), result.Wait.Reason)))
		if name := p.Types[i].Type; name != "" && slices.ContainsFunc(result.Tasks, func(x *store.Task) bool { return x.Type != name }) {
			t.Errorf("the result for %s has a task of another type", name)
		}
	}
	if strings.Join(got, ", ") != want {
		t.Fatalf("the claim has %q, want %q", strings.Join(got, ", "), want)
	}
	return results
}

func successesOf(results []store.TakeResult) (successes []*store.TaskOutcome) {
	for _, result := range results {
		for _, x := range result.Tasks {
			successes = append(successes, &store.TaskOutcome{Task: x, Outcome: store.Outcome{State: store.Published, Attempts: x.Attempts}})
		}
	}
	return successes
}

func TestTypesDivideAClaim(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 30, "a", "c")
		addOfTypes(t, o, db, 1, "b")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		p := store.TakeParams{Size: 12, Types: typesNamed(nil, "a", "b", "c", "none")}
		first := expectClaim(t, q, p, "6 concurrency, 1, 5 concurrency, 0")

		p.Outcomes, p.Types[0].Size = successesOf(first), 2
		expectClaim(t, q, p, "2 concurrency, 0, 10 concurrency, 0")
		db.expectColumn(t, `select count(*) from outbox_tasks where status = 'DONE'`, "12")

		p.Outcomes, p.Types[0].Size, p.Types[2].Room = nil, 0, 4
		expectClaim(t, q, p, "10 concurrency, 0, 2 concurrency, 0")

		p.Size, p.Types = 1, typesNamed(nil, "none", "b", "c", "a")
		expectClaim(t, q, p, "0, 0, 1 concurrency, 0 concurrency")
	}, "Postgres", "MySQL")
}

func TestClaimWithoutATypeServesAll(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 5, "a", "c")
		addOfTypes(t, o, db, 1, "b")
		tasks, _, err := onetype.Take(t.Context(), db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Size: 7})
		noError(t, err)
		expectRows(t, tasks, "1 11 6 2 7 3 8")
	}, "Postgres", "MySQL")
}

func TestTypesOfAClaimShareTheWorkersLimits(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 20, "a", "b", "c")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		claim := func(limit func(*store.TypeParams)) store.TakeParams {
			return store.TakeParams{Size: 9, Types: typesNamed(limit, "a", "b", "c")}
		}
		slots := func(p *store.TypeParams) { p.Concurrency = []store.TaskConcurrency{slotsOf("", 4, "a", "b", "c")} }
		expectClaim(t, q, claim(slots), "3 concurrency, 1 shared_concurrency, 0 shared_concurrency")
		expectClaim(t, q, claim(slots), "0 shared_concurrency, 0 shared_concurrency, 0 shared_concurrency")

		cost := func(p *store.TypeParams) { p.Cost = store.Rate{Every: time.Minute} }
		expectClaim(t, q, claim(cost), "1 cost.rate, 0 cost.rate, 0 cost.rate")

		const every = 210 * time.Millisecond
		for reason, limit := range map[string]func(*store.TypeParams){
			"3 rate, 2 rate, 0 rate":                            func(p *store.TypeParams) { p.Rates = []store.Rate{{Every: every}} },
			"3 instance_rate, 3 instance_rate, 3 instance_rate": func(p *store.TypeParams) { p.Pace.Every = every },
		} {
			successes := successesOf(expectClaim(t, q, claim(limit), reason))
			for i := 1; i < len(successes); i++ {
				if gap := successes[i].Task.Start.Sub(successes[i-1].Task.Start); (gap - every).Abs() > time.Millisecond {
					t.Errorf("%s: start %d follows after %v", reason, i, gap)
				}
			}
		}
	}, "Postgres", "MySQL")
}

func TestClaimLocksOnlyTheLimitsThatItNeeds(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, db *proxiedTasks) {
		db.exec(t, `insert into outbox_tasks (task_type) values ('a'), ('b'), ('a'), ('b')`)
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		ownRate := func(p *store.TypeParams) { p.Rates = []store.Rate{{Name: p.Type, Every: time.Microsecond}} }
		p := store.TakeParams{Size: 2, Types: typesNamed(ownRate, "idle", "a", "b")}
		expectClaim(t, q, p, "0, 1 concurrency, 1 concurrency")
		db.expectColumn(t, `select count(*) from outbox_task_rates where name = 'idle'`, "0") // a lock would have created the row

		frozen, err := db.BeginTx(t.Context(), nil)
		noError(t, err)
		defer frozen.Rollback()
		source := db.text(t, `select source from outbox_task_rates where name = 'a'`)
		_, err = frozen.ExecContext(t.Context(), `update outbox_task_rates set next_at = 1 where source = '`+source+`' and name = 'a'`)
		noError(t, err)
		expectClaim(t, q, p, "0, 0 contended, 1")
	})
}

func TestClaimRecoversOneTaskBesideOtherTypes(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 1, "a", "b")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		p := store.TakeParams{Size: 9, Types: typesNamed(nil, "a", "b", "c")}
		expectClaim(t, q, p, "1, 1, 0")
		db.expireClaims(t)
		addOfTypes(t, o, db, 2, "c")
		if results := expectClaim(t, q, p, "1, 0, 2"); !results[0].Tasks[0].Again || results[2].Tasks[0].Again || results[1].Wait.For == 0 {
			t.Errorf("the claim has %+v", results)
		}
		expectClaim(t, q, p, "0, 1, 0")
	}, "Postgres", "MySQL")
}

func TestRoundTripsDoNotGrowWithTheTypes(t *testing.T) {
	t.Parallel()
	const claims, size = 5, 200
	cases := []struct {
		name   string
		groups bool
		limit  func(*store.TypeParams)
		want   int
	}{
		{"no limit", false, nil, 2},
		{"own rates", false, func(p *store.TypeParams) { p.Rates = []store.Rate{{Name: p.Type, Every: time.Microsecond}} }, 2},
		{"own slots", false, func(p *store.TypeParams) { p.Concurrency = []store.TaskConcurrency{slotsOf(p.Type, size, p.Type)} }, 2},
		{"slots of groups", true, func(p *store.TypeParams) { p.GroupLimit = size }, 3},
		{"rates of groups", true, func(p *store.TypeParams) { p.GroupEvery = time.Microsecond }, 4},
	}
	onProxiedTasks(t, testkit.Form([]string{"Postgres"}, []string{"Postgres", "PgBouncer", "MySQL", "MariaDB"}), func(t *testing.T, db *proxiedTasks) {
		for _, c := range cases {
			for _, types := range []int{1, 20, 200} {
				p := store.TakeParams{Size: size, Types: typesNamed(c.limit, db.fillTypes(t, types, claims*size, c.groups)...)}
				q := db.distant.tasks(t, rowstore.OutboxTasks, 0)
				var counts []int // the lowest omits preparing statements, and the first claim's wrong predictions
				for range claims {
					before := db.proxy.RoundTrips()
					results, err := q.Take(t.Context(), p)
					counts = append(counts, db.proxy.RoundTrips()-before)
					noError(t, err)
					if slices.ContainsFunc(results, func(r store.TakeResult) bool { return len(r.Tasks) != size/types }) {
						t.Fatalf("%s, %d types: the first has %d tasks, and the last %d", c.name, types, len(results[0].Tasks), len(results[types-1].Tasks))
					}
					p.Outcomes = successesOf(results)
				}
				if slices.Min(counts) > c.want {
					t.Errorf("%s, %d types: the claims take %v round trips, want %d", c.name, types, counts, c.want)
				}
			}
		}
	})
}

// fillTypes replaces all tasks with some that are spread evenly over several types, and returns the names of those.
func (p *proxiedTasks) fillTypes(t *testing.T, types, tasks int, groups bool) (names []string) {
	t.Helper()
	for i := range types {
		names = append(names, fmt.Sprint("type", i))
	}
	values := make([]string, tasks)
	for i := range values {
		group := ""
		if groups {
			group = "tenant"
		}
		values[i] = fmt.Sprintf(`('%s', '%s')`, names[i%types], group)
	}
	p.exec(t, `delete from outbox_tasks`)
	p.exec(t, `insert into outbox_tasks (task_type, group_key) values `+strings.Join(values, ", "))
	return names
}
