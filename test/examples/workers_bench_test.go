package examples

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

const concurrency = 64

// taskBench has an endpoint that records when each request arrives.
type taskBench struct {
	*deployment
	url      string
	arrivals chan time.Time
}

func newTaskBench(b *testing.B, settings string) taskBench {
	b.Helper()
	arrivals, dir := make(chan time.Time, 100_000), workDir(b)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrivals <- time.Now() }))
	b.Cleanup(server.Close)
	text := fmt.Appendf(nil, `sources: [{name: shop, postgres: {dsn: {env: OUTRIDER_DB}}}]
workers: [{name: tasks, url: %q, http: {allow: [127.0.0.1/32], secrets: [{env: WEBHOOK_SECRET}]}, concurrency: %d, %s}]
`, server.URL, concurrency, settings)
	if err := os.WriteFile(filepath.Join(dir, "outrider.yaml"), text, 0o600); err != nil {
		b.Fatal(err)
	}
	d := deploy(b, dir, testdb.Postgres)
	d.migrate()
	return taskBench{d, server.URL, arrivals}
}

// drain loads n tasks of 1 KiB, starts workers and returns the sorted arrival times.
func (t taskBench) drain(n int, start func() (stop func())) (times []time.Time) {
	t.exec(fmt.Sprintf(`truncate outbox_tasks;
		insert into outbox_tasks (task_type, payload) select 'A', repeat('1', 1024)::bytea from generate_series(1, %d);
		analyze outbox_tasks`, n))
	defer start()()
	t.until("all requests arrive", func() bool { return len(t.arrivals) >= n })
	t.await(n, "outbox_tasks where status = 'DONE'")
	for range n {
		times = append(times, <-t.arrivals)
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

func perSecond(times []time.Time) float64 {
	return float64(len(times)-1) / times[len(times)-1].Sub(times[0]).Seconds()
}

func (t taskBench) startGoWorker() (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	table, err := pgstore.OpenTable(ctx, pgstore.Config{DSN: t.dsn, MaxConns: 6}, rowstore.OutboxTasks)
	t.must(err)
	tasks, err := table.Tasks(ctx, "tasks", time.Minute)
	t.must(err)
	worker, err := task.New(task.Config{Tasks: tasks, Concurrency: concurrency, Types: map[string]task.Type{"A": {Do: signedPost(t.url)}}})
	t.must(err)
	var running sync.WaitGroup
	running.Go(func() { worker.Run(ctx) })
	return func() { cancel(); running.Wait(); table.Close() }
}

// signedPost makes a worker's request with only the standard library.
func signedPost(url string) task.Handler {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: concurrency}}
	return func(ctx context.Context, t *store.Task) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(t.Payload))
		if err != nil {
			return err
		}
		now, mac := strconv.FormatInt(time.Now().Unix(), 10), hmac.New(sha256.New, []byte("secret"))
		fmt.Fprintf(mac, "%s.%s.%s", t.ID, now, t.Payload)
		req.Header = http.Header{"Content-Type": {t.ContentType}, "Idempotency-Key": {t.ID}, "Webhook-Id": {t.ID}, "Webhook-Timestamp": {now},
			"Webhook-Signature": {"v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))},
			"Outrider-Type":     {t.Type}, "Outrider-Row": {t.Row}, "Outrider-Attempt": {strconv.Itoa(t.Attempts)}}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return errors.Join(err, resp.Body.Close())
	}
}

// peakMB returns the peak resident memory of a process on Linux.
func (t taskBench) peakMB(p process) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid))
	t.must(err)
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(value, &kib)
	t.must(err)
	return kib * 1024 / 1e6
}

// Each iteration is a pair of drains, in alternating order.
func BenchmarkWorkerThroughput(b *testing.B) {
	t, peak := newTaskBench(b, ""), 0.0
	startDaemon := func() func() {
		p := t.outrider("run")
		return func() { peak = max(peak, t.peakMB(p)); p.kill() }
	}
	var ratios []float64
	for b.Loop() {
		var rates [2]float64
		for i := range rates {
			side := (i + len(ratios)) % 2
			rates[side] = perSecond(t.drain(5000, []func() func(){startDaemon, t.startGoWorker}[side]))
		}
		ratios = append(ratios, rates[0]/rates[1])
		b.Logf("daemon %.0f/s, Go handler %.0f/s, ratio %.2f", rates[0], rates[1], rates[0]/rates[1])
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "median-ratio")
	b.ReportMetric(peak, "peak-MB")
}

func BenchmarkSharedRate(b *testing.B) {
	const rate = 50
	t := newTaskBench(b, fmt.Sprint("rate: ", rate))
	used, busiest := 0.0, 0
	for b.Loop() {
		times := t.drain(6*rate, func() func() {
			first, second, third := t.outrider("run"), t.outrider("run"), t.outrider("run")
			return func() { first.kill(); second.kill(); third.kill() }
		})
		for i, at := range times {
			end, _ := slices.BinarySearchFunc(times, at.Add(time.Second), time.Time.Compare)
			busiest = max(busiest, end-i)
		}
		used += perSecond(times) / rate
	}
	b.ReportMetric(100*used/float64(b.N), "%-of-rate")
	b.ReportMetric(float64(busiest), "in-busiest-second")
}
