//go:build linux

package failover

import (
	"errors"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// Without claimed_by, another task on the new server can have the row ID and the version of a claim.
func TestVersionAloneDoesNotSettleATaskOnAnotherServer(t *testing.T) {
	t.Parallel()
	p, ctx := newPair(t, mariaDB), t.Context()
	a, b := p.servers()
	a.admin.Run(`create table jobs (id bigint auto_increment primary key, status varchar(20) not null default 'PENDING',
		attempts int not null default 0, claimed_at timestamp(6) null, version bigint not null default 0)`)
	_, err := migrate.Up(ctx, a.app, migrate.Options{Dialect: outrider.MySQL, Set: migrate.Rows})
	check(t, err)
	address := faults.NewProxy(t, a.address)
	s, err := mystore.OpenTable(ctx, mystore.Config{DSN: mariaDB.dsn("shop", address.Addr())}, rowstore.Table{
		Name: "jobs", AggregateType: "=job", AggregateID: "id", Type: "=Run", Status: &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED"},
		Attempts: "attempts", ClaimedAt: "claimed_at", StuckAfter: time.Hour, Version: "version"})
	check(t, err)
	defer s.Close()
	queue, err := s.Tasks(ctx, "tasks", 0)
	check(t, err)
	claim := func(on *server) (task *store.Task) {
		on.admin.Run("insert into jobs () values ()")
		await(t, func() (err error) {
			tasks, _, err := onetype.Take(ctx, queue, onetype.Params{})
			if len(tasks) == 0 {
				return errors.Join(errors.New("no task is due"), err)
			}
			task = tasks[0]
			return nil
		})
		return task
	}

	replicated := claim(a)
	p.catchUp()
	p.stopReplication()
	lost := claim(a)
	p.promote()
	address.MoveTo(b.address)
	address.Cut()
	claim(b)

	done := store.Outcome{State: store.Published}
	if err := queue.End(ctx, lost, done); !errors.Is(err, store.ErrFenced) {
		t.Errorf("the end of a lost task returned %v", err)
	}
	check(t, queue.End(ctx, replicated, done))
	if got := b.admin.Text("select group_concat(id, ' ', status order by id) from jobs"); got != "1 PUBLISHED,2 RUNNING" {
		t.Errorf("the tasks are %s", got)
	}
}

// The statements outlast the silence that starts a liveness probe, plus the timeout of that probe.
func TestSlowStatementKeepsItsConnection(t *testing.T) {
	t.Parallel()
	pg, err := pgstore.OpenDB(pgstore.Config{DSN: testdb.Postgres(t)})
	check(t, err)
	defer pg.Close()
	my, err := mystore.OpenDB(testdb.MySQL(t))
	check(t, err)
	defer my.Close()
	result := make(chan error)
	go func() {
		_, err := pg.Exec("select pg_sleep(10)")
		result <- err
	}()
	_, err = my.Exec("do sleep(10)")
	check(t, errors.Join(err, <-result))
}
