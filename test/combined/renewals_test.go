package combined

import (
	"context"
	"database/sql"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon/worker"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/drivers/grants"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// saturated opens the components of a process separately, to renew while all other connections are in use.
type saturated struct {
	*guest
	config *config.Config
	source config.Source
	log    *slog.Logger
}

func TestRenewalsDoNotWaitForOtherWork(t *testing.T) {
	t.Parallel()
	eachLayout(t, []layout{postgresAdopted, mysqlStream}, func(t *testing.T, g *guest) {
		g.maxConns = 2
		g.prepare()
		g.add("plain", 3, true)
		text, err := os.ReadFile(g.path(string(grants.Relay) + ".yaml"))
		check(t, err)
		c, err := config.Parse(g.path("relay.yaml"), text, os.LookupEnv)
		check(t, err)
		c = drivers.SharePools(c)
		s := saturated{g, c, c.Sources[0], slog.New(slog.DiscardHandler)}
		s.renewLease()
		if g.hasWorker() {
			s.renewTask()
		}
		s.renewCleanup()
		s.renewOperation()
	})
}

// whileFull calls f while max_conns connections are in use.
func (s saturated) whileFull(f func(context.Context)) {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Patience)
	defer cancel()
	db, _, err := drivers.OpenExistingDB(s.source)
	check(s.t, err)
	defer db.Close()
	conns := make([]*sql.Conn, s.maxConns)
	for i := range conns {
		conns[i], err = db.Conn(connpool.As(ctx, connpool.Delivery))
		check(s.t, err)
	}
	f(ctx)
	for _, conn := range conns {
		check(s.t, conn.Close())
	}
}

func (s saturated) renewLease() {
	ctx := s.t.Context()
	st, err := drivers.OpenStore(ctx, s.source, s.log)
	check(s.t, err)
	defer st.Close()
	session, err := st.Join(ctx, store.JoinParams{Relay: "r", Destinations: []store.Destination{{Name: "orders", FromEarliest: true}}, TTL: time.Millisecond, Grace: time.Second})
	check(s.t, err)
	s.whileFull(func(ctx context.Context) {
		_, err := session.Renew(ctx, nil)
		check(s.t, err)
	})
	check(s.t, session.Leave(ctx))
}

func (s saturated) renewTask() {
	ctx := s.t.Context()
	st, err := drivers.OpenStore(ctx, s.source.TaskTable(), s.log)
	check(s.t, err)
	defer st.Close()
	table, _ := st.(worker.Table)
	queue, err := table.Tasks(ctx, "mail", time.Second)
	check(s.t, err)
	task, _, err := queue.Take(ctx, store.TakeParams{})
	check(s.t, err)
	s.whileFull(func(ctx context.Context) {
		if until, err := queue.Renew(ctx, task); err != nil || until.IsZero() {
			s.t.Errorf("Renew = %v, %v", until, err)
		}
	})
}

// awaitRenewal returns a callback that, the first time, fills the pool until a lease in table was extended.
func (s saturated) awaitRenewal(table string) func() {
	expiry := func() (micros int64) {
		check(s.t, s.db.connect(superuser).QueryRow(`select max(expires_at) from `+table).Scan(&micros))
		return micros
	}
	called := false
	s.t.Cleanup(func() {
		if !called {
			s.t.Errorf("no work on %s has reported progress", table)
		}
	})
	return sync.OnceFunc(func() {
		called = true
		s.whileFull(func(context.Context) {
			before := expiry()
			testkit.Until(s.t, "the lease in "+table+" is extended", func() bool { return expiry() > before })
		})
	})
}

func (s saturated) renewCleanup() {
	s.source.Retention.LeaseTTL = time.Second
	await := s.awaitRenewal("outbox_cleanup_jobs")
	cleaner, err := drivers.CleanupJobs(s.config, s.source)[0].Open(s.t.Context(), s.log, func(r ops.Run) {
		if r.FinishedAt.IsZero() {
			await()
		}
	}, nil)
	check(s.t, err)
	defer cleaner.Close()
	_, err = cleaner.RunOnce(s.t.Context(), ops.RunOptions{})
	check(s.t, err)
}

func (s saturated) renewOperation() {
	ctx, actor, await := s.t.Context(), ops.Actor{Name: "operator"}, s.awaitRenewal("outbox_operations")
	source, table := s.source, s.table()
	if s.hasWorker() {
		source, table = source.TaskTable(), "outbox_tasks"
	}
	s.db.exec(superuser, "update %s set status = 'FAILED'", table)
	service, err := drivers.OpenService(ctx, s.config, source, s.log)
	check(s.t, err)
	defer service.Close()
	preview, err := service.Preview(ctx, actor, ops.PreviewRequest{Verb: "discard", Where: "state:failed"})
	check(s.t, err)
	op, err := service.StartOperation(ctx, actor, ops.StartRequest{Token: preview.Token, Reason: "test"})
	check(s.t, err)
	runner, err := ops.NewRunner(service.Service, ops.RunnerConfig{LeaseTTL: time.Second, Progress: func(op ops.Operation) {
		if op.State.Runnable() && op.Progress.Succeeded > 0 {
			await()
		}
	}})
	check(s.t, err)
	_, err = runner.RunOperation(ctx, op.ID)
	check(s.t, err)
}
