//go:build linux

package failover

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops"
)

// shortLimit is the number of seconds that the proxy puts in the place of the minute.
const shortLimit = 2

// The subtests mostly wait, so they run at once, whatever -parallel allows.
func TestFrozenProcess(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup
	for name, test := range map[string]func(*testing.T){
		"Takeover":              testTakeover,
		"StatusNamesTheSession": testStatusNamesTheSession,
		"OtherTypesStartInGo":   testOtherTypesStartInGo,
		"OtherTypesStart":       testOtherTypesStart,
		"LockOutlastsTheLimit":  testLockOutlastsTheLimit,
		"PoolerKeepsNoSetting":  testPoolerKeepsNoSetting,
	} {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
}

// point is the last request of a kind of transaction, before which it holds its locks.
type point struct {
	scenario
	kind string
	// statements matches the transaction's statements.
	statements string
}

func (p point) String() string { return p.name() + "-" + p.kind }

func (p point) matches(tx faults.Transaction) bool {
	text := strings.Join(tx.Done, "; ") + "; " + tx.Next // a pipeline sends its writes with COMMIT
	return regexp.MustCompile(`(?is)`+p.statements).MatchString(text) && !privilegeCheck.MatchString(text)
}

var (
	commit         = regexp.MustCompile(`(?i)\bcommit\s*(; select 1)?$`)
	privilegeCheck = regexp.MustCompile(`where (1 = 0|false)`)
)

func (p point) reached(tx faults.Transaction) bool {
	return commit.MatchString(tx.Next) && p.matches(tx)
}

// allPoints has each kind of transaction on each kind of source.
func allPoints() (points []point) {
	for _, e := range []engine{postgres, mySQL, mariaDB} {
		add := func(k kind, w work, name, statements string) {
			points = append(points, point{scenario{source{e, k}, w}, name, statements})
		}
		for _, k := range []kind{stream, rowLayout, adopted, tasks} {
			if k == rowLayout && e == postgres {
				continue
			}
			if k != tasks {
				add(k, deliver, "acquire", `(update|insert into) \S*leases`)
			}
			if k == rowLayout || k == adopted { // a stream records results in one request
				add(k, redrive, "failure", `insert into \S*exceptions`)
			}
			add(k, cleanup, "cleanup", `delete .*from \S*(outbox_events|outbox_tasks|orders)`)
			add(k, redrive, "bulk", `update \S*outbox_operation_items`)
		}
		add(tasks, deliver, "rate", `insert into \S*rates`)
		add(tasks, deliver, "group", `select [^;]*, group_key, [^;]* else 0 end\s+from \S*outbox_tasks[^;]*RUNNING.*update \S*outbox_tasks`)
		add(tasks, deliver, "outcome", `update \S*outbox_tasks.*done_at`)
		add(tasks, recur, "schedule", `insert into \S*outbox_tasks.*update \S*schedules`)
		add(adoptedTasks, renew, "renewal", `update \S*orders\S* [^;]*set \S*claimed_at`)
	}
	return points
}

// selectPoints returns the named points in the short form, and all in the full form.
func selectPoints(t *testing.T, short ...string) []point {
	t.Helper()
	named := slices.DeleteFunc(allPoints(), func(p point) bool { return !slices.Contains(short, p.String()) })
	if len(named) != len(short) {
		t.Fatalf("%v has only the points %v", short, named)
	}
	return testkit.Form(named, allPoints())
}

var (
	literal = regexp.MustCompile(`(?s)(?:_binary|\bx)?'(?:[^'\\]|\\.)*'|\bnull\b|\bNULL\b`)
	word    = regexp.MustCompile(`[A-Za-z_]{2,}`)
)

// shape returns the distinct words of a statement, which do not depend on its values or their number.
func shape(statement string) string {
	var words []string
	for _, w := range word.FindAllString(literal.ReplaceAllString(statement, ""), -1) {
		if !slices.Contains(words, w) {
			words = append(words, w)
		}
	}
	return strings.Join(words, " ")
}

// coverage has the statements after which a process was frozen.
type coverage struct {
	mu      sync.Mutex
	visited map[string]bool
	missing []point
}

// visit reports whether the latest statement of tx is new for its kind, which its first statements identify.
func (c *coverage) visit(s scenario, tx faults.Transaction) bool {
	key := fmt.Sprint(s.Engine, ": ", shape(strings.Join(tx.Done[:min(2, len(tx.Done))], " ")), " ... ", shape(tx.Done[len(tx.Done)-1]))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missing = slices.DeleteFunc(c.missing, func(p point) bool { return p.scenario == s && p.matches(tx) })
	defer func() { c.visited[key] = true }()
	return !c.visited[key]
}

// rescue starts a second process while the first is frozen, and adds more work.
func (s *site) rescue() *relay {
	s.addWork()
	return s.start(s.dsn)
}

func testTakeover(t *testing.T) {
	t.Helper()
	if testkit.Full() {
		freezeAtEachStatement(t)
		return
	}
	concurrently(t, selectPoints(t, "mysql-rows-acquire", "mysql-tasks-rate", "postgres-adopted-bulk"), func(t *testing.T, p point) {
		s := newSite(t, p.scenario)
		s.awaitTakeover(s.freeze(faults.Freeze{Limit: shortLimit, At: p.reached}, true), s.rescue())
	})
}

// freezeAtEachStatement starts processes until one runs from its start to its shutdown without a new statement.
func freezeAtEachStatement(t *testing.T) {
	t.Helper()
	c := coverage{visited: map[string]bool{}, missing: allPoints()}
	var scenarios []scenario
	for _, p := range c.missing {
		if !slices.Contains(scenarios, p.scenario) {
			scenarios = append(scenarios, p.scenario)
		}
	}
	concurrently(t, scenarios, func(t *testing.T, sc scenario) {
		s := newSite(t, sc)
		for n := 0; ; n++ {
			frozen := s.freeze(faults.Freeze{Limit: shortLimit, At: func(tx faults.Transaction) bool { return c.visit(sc, tx) }}, false)
			if frozen == nil {
				t.Logf("took over after %d statements", n)
				break
			}
			s.awaitTakeover(frozen, s.rescue())
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, p := range c.missing {
			if p.scenario == sc {
				t.Errorf("no transaction matched %s: %s", p, p.statements)
			}
		}
	})
}

func testStatusNamesTheSession(t *testing.T) {
	t.Helper()
	concurrently(t, selectPoints(t, "mariadb-rows-acquire", "postgres-tasks-group"), func(t *testing.T, p point) {
		s := newSite(t, p.scenario)
		at := p.reached
		if s.Engine != postgres && (p.kind == "outcome" || p.kind == "renewal") {
			// After its update, such a transaction has the same counters as an application's that has added a task.
			at = func(tx faults.Transaction) bool { return p.matches(faults.Transaction{Done: []string{tx.Next}}) }
		}
		frozen := s.freeze(faults.Freeze{At: at}, true)
		r := s.rescue()
		s.db.Await(fmt.Sprintf(s.Engine.either("select state_change < now() - interval '5 s' from pg_stat_activity where pid = %d",
			"select time >= 5 from information_schema.processlist where id = %d"), frozen.Frozen().Session))
		await(t, func() error {
			var status struct {
				Sources []struct{ Reasons []ops.Finding }
			}
			if err := r.query(&status, "status"); err != nil {
				return err
			}
			open := frozen.InTransaction()
			if len(open) == 0 {
				t.Fatalf("status did not name the session before the server ended it; frozen at %+v", frozen.Frozen())
			}
			for _, id := range open {
				if reasons := status.Sources[0].Reasons; len(reasons) > 0 && strings.Contains(reasons[0].Message, fmt.Sprintf("session %d ", id)) {
					return nil
				}
			}
			return fmt.Errorf("the first reason names none of the sessions %v: %+v; frozen at %+v", open, status, frozen.Frozen())
		})
	})
}
