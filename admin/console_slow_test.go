package admin

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// slowStore delays the status, with which each diagnosis begins, and the search for a key.
type slowStore struct {
	*sqlitestore.Stream
	statusTime, keyTime time.Duration
	statusCalls         atomic.Int64
}

func (s *slowStore) Status(ctx context.Context) (store.Status, error) {
	s.statusCalls.Add(1)
	ctxtime.Sleep(ctx, s.statusTime)
	return s.Stream.Status(ctx)
}

func (s *slowStore) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	if p.Key != "" {
		ctxtime.Sleep(ctx, s.keyTime)
	}
	return s.Stream.Scan(ctx, p)
}

func TestConsoleWithSlowQueries(t *testing.T) {
	t.Parallel()
	const slow = "The diagnosis is slow"
	failed := failedOutbox(t, true, order("1", `"the payload"`)).Config()
	for _, c := range []struct {
		path                string
		statusTime, keyTime time.Duration
		status              int
		content, note       string
	}{
		{"/", time.Hour, 0, http.StatusOK, "invalid schema", slow},
		{"/audit", time.Hour, 0, http.StatusOK, "outrider audit", slow},
		{"/failures", time.Hour, 0, http.StatusOK, "invalid schema", slow},
		{"/events", time.Hour, 0, http.StatusOK, "OrderPlaced", slow},
		{"/event?id=1", time.Hour, 0, http.StatusOK, "It will not be retried", slow},
		{"/event?id=1", time.Second, 0, http.StatusOK, "the payload", `<span class="count">1<`},
		{"/event?id=1", 0, time.Hour, http.StatusOK, "the payload", "their search is slow"},
		{"/event?id=1", time.Hour, time.Hour, http.StatusOK, "the payload", "their search is slow"},
		{"/events?where=key:1", time.Hour, 10 * time.Second, http.StatusOK, "OrderPlaced", slow},
		{"/destinations", time.Hour, 0, http.StatusServiceUnavailable, "no figures", "The database responds"},
	} {
		synctest.Test(t, func(t *testing.T) {
			st := &slowStore{Stream: failed.Store.(*sqlitestore.Stream), statusTime: c.statusTime, keyTime: c.keyTime}
			s := must(ops.NewService(ops.ServiceConfig{Store: st, DB: failed.DB, Dialect: failed.Dialect, Logger: quiet}))
			page := request{line: "GET " + c.path}.want(t, newHandler(Config{Sources: []Source{SourceOf(s)}}), c.status, c.content).Body.String()
			if !strings.Contains(page, c.note) || strings.Contains(page, "is unavailable") {
				t.Errorf("%s: want %q, and no outage", c.path, c.note)
			}
			if n := st.statusCalls.Load(); n != 1 {
				t.Errorf("%s: %d diagnoses, want 1", c.path, n)
			}
			time.Sleep(time.Hour) // the diagnosis outlives the request
		})
	}
}
