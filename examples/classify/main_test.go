package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// TestMain makes a classifier of the test's binary where it is started as one.
func TestMain(m *testing.M) {
	if os.Getenv("CLASSIFY") != "" {
		http.DefaultClient.Transport = stamping{}
		main()
		return
	}
	os.Exit(m.Run())
}

// stamping adds the process ID and the time to each request. Arrival times do not show the rate,
// because a server that stalls then receives many requests at once.
type stamping struct{}

func (stamping) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Stamp", fmt.Sprint(os.Getpid(), time.Now().UnixNano()))
	return http.DefaultTransport.RoundTrip(r)
}

// api is one that fails, hangs, dies and asks for patience.
type api struct {
	mu    sync.Mutex
	calls []time.Time
	keys  map[string]string // of a site, the key that its calls have
	again int               // calls for what was answered before
	done  map[string]bool
	wrong []string

	callers map[int]bool // by process ID
}

// category is what a site is; every eighth is nothing.
func category(site string) string {
	h := fnv.New32a()
	h.Write([]byte(site))
	return []string{"", "shop", "news", "blog", "game", "bank", "wiki", "mail"}[h.Sum32()%8]
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	site, key := r.FormValue("site"), r.Header.Get("Idempotency-Key")
	a.mu.Lock()
	var pid int
	var sent int64
	if _, err := fmt.Sscan(r.Header.Get("Stamp"), &pid, &sent); err != nil {
		a.wrong = append(a.wrong, fmt.Sprintf("the request for %s has no stamp: %v", site, err))
	}
	a.calls, a.callers[pid] = append(a.calls, time.Unix(0, sent)), true
	if is := a.keys[site]; key == "" || is != "" && is != key {
		a.wrong = append(a.wrong, fmt.Sprintf("%s is asked for with key %q, and before with %q", site, key, is))
	}
	a.keys[site] = key
	if strings.Contains(site, "known") {
		a.wrong = append(a.wrong, site+" has a category already")
	}
	fate := 1 + rand.IntN(99)
	if len(a.calls) == 50 { // only once, because it stops all instances for a second
		fate = 0
	}
	if a.done[site] {
		a.again++
	}
	a.done[site] = a.done[site] || fate >= 12
	a.mu.Unlock()
	switch {
	case fate == 0:
		w.WriteHeader(http.StatusTooManyRequests)
	case fate < 7:
		w.WriteHeader(http.StatusInternalServerError)
	case fate < 9:
		<-r.Context().Done()
	case fate < 12:
		panic(http.ErrAbortHandler)
	default:
		time.Sleep(time.Duration(rand.IntN(20)) * time.Millisecond)
		fmt.Fprint(w, category(site))
	}
}

func (a *api) wasCalledBy(i *instance) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.callers[i.Process.Pid]
}

// instance is one process that works on the tasks.
type instance struct {
	*exec.Cmd
	out  bytes.Buffer
	over chan error
}

func start(t *testing.T, args ...string) *instance {
	t.Helper()
	i := &instance{Cmd: exec.Command(os.Args[0], args...), over: make(chan error, 1)}
	i.Env = append(os.Environ(), "CLASSIFY=1")
	i.Stderr = &i.out
	if err := i.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { i.over <- i.Wait() }()
	return i
}

// TestClassify kills instances while they work: no website is forgotten, no answer is stored
// twice, and the API gets no more calls than it takes.
func TestClassify(t *testing.T) {
	sites, kills, rate := 250, 4, 15.0 // fewer than they could do
	if os.Getenv("OUTRIDER_CRASH") == "long" {
		sites, kills, rate = 20_000, 20, 200
	}
	for name, flags := range map[string][]string{"own table": nil, "outbox": {"--outbox"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			classify(t, flags, sites, kills, rate)
		})
	}
}

func classify(t *testing.T, flags []string, sites, kills int, rate float64) {
	t.Helper()
	dsn := testdb.MySQL(t)
	a, err := open(t.Context(), dsn, len(flags) > 0)
	if err != nil {
		t.Fatal(err)
	}
	defer a.db.Close()
	addAll(t, a, sites)
	asked := &api{keys: map[string]string{}, done: map[string]bool{}, callers: map[int]bool{}}
	server := httptest.NewServer(asked)
	defer server.Close()

	args := append([]string{"--db", faults.Distant(t, dsn), "--api", server.URL, "--rate", fmt.Sprint(rate), "--timeout", "500ms", "--lease", "3s", "--rest", "100ms", "--attempts", "100"}, flags...)
	instances := []*instance{start(t, args...), start(t, args...), start(t, args...)}
	defer func() {
		// An instance that has made no call can still be starting, which SIGTERM ends with an error.
		starting := map[*instance]bool{}
		for _, i := range instances {
			if asked.wasCalledBy(i) {
				_ = i.Process.Signal(syscall.SIGTERM)
			} else {
				starting[i] = true
				_ = i.Process.Kill()
			}
		}
		for _, i := range instances {
			if err := <-i.over; err != nil && (!starting[i] || i.ProcessState.Exited()) {
				t.Errorf("the end of an instance: %v\n%s", err, i.out.String())
			}
		}
	}()
	fewest, progressed := sites, time.Now()
	for killed, step := 0, sites/(kills+1); ; {
		open := a.count(t, "open", flags)
		if open == 0 {
			break
		}
		if open < fewest {
			fewest, progressed = open, time.Now()
		}
		if time.Since(progressed) > 2*time.Minute {
			t.Fatalf("%d tasks are still open\n%s", open, instances[0].out.String())
		}
		if killed < kills && sites-open > step*(killed+1) {
			i := killed % len(instances)
			_ = instances[i].Process.Kill()
			<-instances[i].over //nolint:errcheck // it was killed
			instances[i] = start(t, args...)
			killed++
		}
		time.Sleep(time.Duration(max(20, sites/40)) * time.Millisecond) // each count scans the table
	}
	a.checkResults(t, flags)
	asked.check(t, rate, len(instances))
}

// addAll adds websites, each by several at once, and two that somebody else has classified
// meanwhile.
func addAll(t *testing.T, a *app, sites int) {
	t.Helper()
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for i := range sites {
				for { // a transaction that lost a deadlock is begun again
					err := a.add(context.Background(), fmt.Sprintf("https://%d.example", i))
					if err == nil {
						break
					}
					if !strings.Contains(err.Error(), "try restarting transaction") {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	writers.Wait()
	for _, site := range []string{"https://known1.example", "https://known2.example"} {
		if err := a.add(t.Context(), site); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.db.ExecContext(t.Context(), `update websites set category = 'known', classified = 1 where url like '%known%'`); err != nil {
		t.Fatal(err)
	}
	if n := a.count(t, "all", nil); n != sites+2 {
		t.Fatalf("%d websites, want %d", n, sites+2)
	}
}

// count tells how many websites there are, or tasks that are open, or given up.
func (a *app) count(t *testing.T, what string, outbox []string) (n int) {
	t.Helper()
	table := "website_category_classification_outbox"
	if len(outbox) > 0 {
		table = "outbox_tasks"
	}
	query := map[string]string{
		"all":    `select count(*) from websites`,
		"open":   `select count(*) from ` + table + ` where status not in ('COMPLETED', 'DONE', 'FAILED')`,
		"failed": `select count(*) from ` + table + ` where status = 'FAILED'`,
		"tasks":  `select count(*) from ` + table,
	}[what]
	if err := a.db.QueryRowContext(context.Background(), query).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func (a *app) checkResults(t *testing.T, outbox []string) {
	t.Helper()
	if all, tasks, failed := a.count(t, "all", nil), a.count(t, "tasks", outbox), a.count(t, "failed", outbox); tasks != all || failed != 0 {
		t.Errorf("%d websites have %d tasks, %d of them given up", all, tasks, failed)
	}
	rows, err := a.db.QueryContext(t.Context(), `select url, coalesce(category, ''), classified from websites`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var url, is string
		var times int
		if err := rows.Scan(&url, &is, &times); err != nil {
			t.Fatal(err)
		}
		want, once := category(url), 1
		if strings.Contains(url, "known") {
			want = "known"
		}
		if want == "" {
			once = 0
		}
		if is != want || times != once {
			t.Errorf("%s is %q, stored %d times; want %q", url, is, times, want)
		}
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
}

// check looks for spans with more calls than the rate allows. A process that stood still may
// call at once for all that it has in hand.
func (a *api) check(t *testing.T, rate float64, instances int) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.wrong {
		t.Error(w)
	}
	slices.SortFunc(a.calls, time.Time.Compare)
	late := 5 * instances
	for i := range a.calls {
		for _, n := range []int{late + int(rate)/2, late + int(rate), len(a.calls) - 1} {
			if i+n >= len(a.calls) {
				continue
			}
			if span, least := a.calls[i+n].Sub(a.calls[i]), time.Duration(float64(n-late)/rate*float64(time.Second)); span < least {
				t.Fatalf("%d calls within %v, at %v a second", n, span, rate)
			}
		}
	}
	span := a.calls[len(a.calls)-1].Sub(a.calls[0]).Seconds()
	t.Logf("%d calls, %d of them for what was answered before; %.0f a second of %v", len(a.calls), a.again, float64(len(a.calls))/span, rate)
}

func TestCommandLine(t *testing.T) {
	if err := run(t.Context(), []string{"-h"}, &bytes.Buffer{}); err == nil {
		t.Error("the usage is no end")
	}
	for want, args := range map[string][]string{
		"--api is required":      {"--db", testdb.MySQL(t)},
		"unsupported DSN scheme": {"--db", "x"},
		"--db is required":       nil,
	} {
		if err := run(t.Context(), args, &bytes.Buffer{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
	if err := run(t.Context(), []string{"--db", testdb.MySQL(t), "--outbox", "--add", "3"}, &bytes.Buffer{}); err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
