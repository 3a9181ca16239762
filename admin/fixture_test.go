package admin

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
)

var quiet = slog.New(slog.DiscardHandler)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func order(key, payload string) outrider.Event {
	return outrider.Event{AggregateType: "order", AggregateID: key, Type: "OrderPlaced", Payload: []byte(payload),
		Headers: map[string]string{"tenant": "acme", "api-key": "header-secret"}}
}

// failedOutbox returns an outbox whose events have FAILED for the destination "orders".
// A discard requires approval.
func failedOutbox(t *testing.T, opsTables bool, events ...outrider.Event) *ops.Service {
	t.Helper()
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "shop.db")
	db := must(sql.Open("sqlite", path+"?_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)&_txlock=immediate"))
	t.Cleanup(func() { db.Close() })
	must(migrate.Up(ctx, db, migrate.Options{Dialect: outrider.SQLite}))
	if opsTables {
		must(migrate.Up(ctx, db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Ops}))
	}
	tx := must(db.BeginTx(ctx, nil))
	outbox := must(outrider.New(outrider.Config{Dialect: outrider.SQLite, MaxPayload: 10 << 20}))
	if err := errors.Join(outbox.Add(ctx, tx, events...), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	st := must(sqlitestore.OpenStream(ctx, sqlitestore.Config{Path: path}))
	t.Cleanup(func() { st.Close() })
	service := must(ops.NewService(ops.ServiceConfig{Store: st, DB: db, Dialect: outrider.SQLite, Logger: quiet,
		Policy: &ops.OperationPolicy{ApprovalVerbs: []ops.Verb{ops.VerbDiscard}}}))
	rejectAll(t, service, len(events))
	return service
}

func rejectAll(t *testing.T, s *ops.Service, events int) {
	t.Helper()
	reject := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New("invalid schema")}
	}})
	r := must(relay.New(patient.Relay(relay.Config{Store: s.Config().Store, Logger: quiet,
		Destinations: []relay.Destination{{Name: "orders", Sink: reject}}})))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	testkit.Until(t, "the events to fail", func() bool {
		d := must(s.Status(ctx, ops.StatusRequest{})).Destinations
		return len(d) > 0 && d[0].Failed.N == int64(events)
	})
	stop()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// roleTokens has a token for each role. The token and the principal are named after it.
func roleTokens() access.Config {
	var c access.Config
	for _, role := range access.Roles() {
		c.Tokens = append(c.Tokens, access.Credential{Principal: access.Principal{Name: string(role), Role: role}, Hash: access.HashToken(string(role))})
	}
	return c
}

func unavailable(name string) Source {
	return Source{Name: name, Open: func(context.Context) (*ops.Service, error) { return nil, errors.New("connection refused") }}
}

// newHandler serves an unavailable source unless c has sources. Unless c has an authentication
// method, every request is that of an administrator.
func newHandler(c Config) *Handler {
	if !c.Access.Enabled() {
		c.Access.Authenticate = func(*http.Request) (access.Principal, bool) {
			return access.Principal{Name: "admin", Role: access.Admin}, true
		}
	}
	if c.Logger = quiet; c.Sources == nil {
		c.Sources = []Source{unavailable("default")}
	}
	return must(New(c))
}

func listen(t *testing.T, h http.Handler) string {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func clientOf(url, token string) *Client {
	return must(NewClient(ClientConfig{URL: url, Token: token}))
}

// request is passed to a handler without a network. By default, it is a local GET of /api/v1/info.
type request struct {
	line, body, token, host, peer string
	headers                       map[string]string
}

func (q request) to(h http.Handler) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(cmp.Or(q.line, "GET /api/v1/info"), " ")
	r := httptest.NewRequest(method, target, io.MultiReader(strings.NewReader(q.body))) // of unknown length
	r.Host, r.RemoteAddr = cmp.Or(q.host, "localhost"), cmp.Or(q.peer, "127.0.0.1")+":50000"
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if q.token != "" {
		r.Header.Set("Authorization", "Bearer "+q.token)
	}
	for name, value := range q.headers {
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func (q request) want(t *testing.T, h http.Handler, status int, text string) *httptest.ResponseRecorder {
	t.Helper()
	w := q.to(h)
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		t.Errorf("%.100v: want %d and %q, got %d: %.500s", q, status, text, w.Code, w.Body)
	}
	return w
}

func header(name, value string) map[string]string { return map[string]string{name: value} }

func wantKind(t *testing.T, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Errorf("got error %v, want %v", err, kind)
	}
}
