package rowstore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

const newYork = "America/New_York"

// New York's clocks go from 02:00 to 03:00, and from 02:00 to 01:00.
var (
	clocksForward = time.Date(2027, time.March, 14, 7, 0, 0, 0, time.UTC)
	clocksBack    = time.Date(2027, time.November, 7, 6, 0, 0, 0, time.UTC)
)

// stoppedAt returns the database for stores whose clock stands still at a time.
func (db *database) stoppedAt(at time.Time) *database {
	params := []string{fmt.Sprint("timestamp=", at.Unix())}
	if db.dialect == outrider.Postgres {
		params = []string{"search_path=public,pg_catalog", fmt.Sprint("test.now=", at.Unix())}
	}
	return &database{db.DB, db.dialect, testdb.WithParams(db.dsn, params...)}
}

func TestClockChangesShortenNoWait(t *testing.T) {
	t.Parallel()
	t.Run("Postgres", func(t *testing.T) {
		t.Parallel()
		db := onNewPostgres(t)
		db.exec(t, `create function public.statement_timestamp() returns timestamptz stable language sql as $$select to_timestamp(current_setting('test.now')::bigint)$$`)
		checkClockChanges(t, db, "timestamp")
		db.exec(t, `create table parts (id int, status text, made timestamp not null, primary key (id, made)) partition by range (made);
			create table parts_1 partition of parts for values from ('2027-03-13') to ('2027-03-14');
			create table parts_2 partition of parts for values from ('2027-03-14') to ('2027-03-15')`)
		for after, want := range map[time.Duration]int{4*time.Hour - time.Minute: 0, 4 * time.Hour: 1} {
			s := db.stoppedAt(clocksForward.Add(after)).open(t, rowstore.Table{Name: "parts", CreatedAt: "made", Zone: newYork, Status: &rowstore.Status{}})
			if got := countSegments(t, s, 6*time.Hour); got != want {
				t.Errorf("%v after the change, %d partitions have expired, want %d", after, got, want)
			}
		}
	})
	onKinds(t, mysqlKinds, func(t *testing.T, db *database) { checkClockChanges(t, db, "timestamp") })
}

func countSegments(t *testing.T, s store.Store, period time.Duration) (n int) {
	t.Helper()
	c := &cleaner{SQLStore: s.(store.SQLStore), t: t}
	c.pass(store.SegmentParams{Periods: store.Periods{Published: period}}, func(store.Segment) { n++ })
	return n
}

// checkClockChanges begins waits around both changes of the clocks, in columns of one type.
func checkClockChanges(t *testing.T, db *database, columnType string) {
	t.Helper()
	db.exec(t, fmt.Sprintf(`create table waits (id int primary key, type varchar(12), status varchar(12), attempts int, claimed %[1]s null, due %[1]s null, done %[1]s null)`, columnType))
	db.exec(t, `create index by_status on waits (status, claimed)`)
	defer db.exec(t, `drop table waits`)
	w := localWaits{db, db.dialect == outrider.MySQL && columnType == "timestamp"}
	for name, x := range map[string]struct {
		begin time.Time
		early time.Duration // when the local clock is most misleading
		late  time.Duration // by how much a wait may be longer
	}{
		"across the gap":           {clocksForward.Add(-2 * time.Minute), 8 * time.Minute, 0},
		"into the repeated hour":   {clocksBack.Add(-2 * time.Minute), time.Minute, time.Hour},
		"within the repeated hour": {clocksBack.Add(time.Minute), time.Minute, 0},
	} {
		db.exec(t, `delete from waits`)
		t.Run(name+"/begin", func(t *testing.T) { w.begin(t, x.begin) })
		for _, after := range []time.Duration{x.early, localWait + x.late} {
			t.Run(fmt.Sprint(name, "/", after), func(t *testing.T) {
				want := ""
				if after >= localWait {
					want = "event recovery rest delay retry retention clean"
				}
				if got := strings.Join(w.ended(t, x.begin.Add(after)), " "); got != want {
					t.Errorf("these waits have ended: %q, want %q", got, want)
				}
			})
		}
	}
}

const localWait = 10 * time.Minute

// localWaits has one task for each kind of wait.
type localWaits struct {
	db         *database
	timestamps bool
}

func (w localWaits) table(nextAttempt string) rowstore.Table {
	table := rowstore.Table{Name: "waits", Type: "type", Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED"}, Workers: true,
		Attempts: "attempts", ClaimedAt: "claimed", PublishedAt: "done", NextAttempt: nextAttempt, StuckAfter: localWait, Zone: newYork}
	if w.timestamps {
		table.Zone, table.TimestampZone = "", &rowstore.TimestampZone{Zone: newYork, Columns: strings.Fields("claimed done " + nextAttempt)}
	}
	return table
}

// queues returns the queue of each type. A rest is the retry delay, and a delay is stored in claimed_at.
func (w localWaits) queues(t *testing.T, now time.Time) map[string]*rowstore.Tasks {
	t.Helper()
	db := w.db.stoppedAt(now)
	q := db.tasks(t, w.table("due"), time.Second)
	return map[string]*rowstore.Tasks{"recovery": q, "retry": q, "done": q, "rest": db.tasks(t, w.table(""), localWait), "delay": db.tasks(t, w.table(""), time.Minute)}
}

func (w localWaits) begin(t *testing.T, now time.Time) {
	t.Helper()
	w.db.exec(t, `insert into waits (id, type, status) values (1, 'retry', 'PENDING'), (2, 'rest', 'PENDING'), (3, 'delay', 'PENDING'), (4, 'recovery', 'PENDING'), (5, 'done', 'PENDING')`)
	for name, q := range w.queues(t, now) {
		switch x := take(t, q, name); name {
		case "recovery":
		case "done":
			noError(t, q.End(t.Context(), x, store.Outcome{State: store.Published}))
		default:
			noError(t, q.End(t.Context(), x, store.Outcome{State: store.Waiting, Attempts: 1, Due: localWait, Class: "other"}))
		}
	}
}

func (w localWaits) ended(t *testing.T, now time.Time) (names []string) {
	t.Helper()
	add := func(name string, ended bool) {
		if ended {
			names = append(names, name)
		}
	}
	events := w.table("due")
	events.Workers = false
	s, queues := w.db.stoppedAt(now).open(t, events), w.queues(t, now)
	listed, err := s.(store.Inspector).List(t.Context(), store.ListParams{Limit: 1})
	noError(t, err)
	add("event", listed.Entries[0].DueIn == 0)
	for _, name := range []string{"recovery", "rest", "delay", "retry"} {
		add(name, take(t, queues[name], name) != nil)
	}
	add("retention", countSegments(t, s, localWait) > 0)
	cleaned, err := queues["done"].Clean(t.Context(), localWait)
	noError(t, err)
	add("clean", cleaned > 0)
	return names
}
