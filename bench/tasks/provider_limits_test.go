package tasks

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
	"github.com/outrider-dev/outrider/test/slowapi"
)

// BenchmarkProviderLimits measures the share of a provider's capacity that three instances use in a minute.
// The database is always 2 ms away. As in the tests, a refused call is a failure.
func BenchmarkProviderLimits(b *testing.B) {
	b.Chdir("../..") // the scenario reads the guide from the nearest module
	for _, c := range slowapi.LimitCases(b) {
		if c.Restarts {
			continue // it needs processes, and has no target
		}
		c.Window = time.Minute
		for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL} {
			b.Run(fmt.Sprint(c.Name, "/", dialect), func(b *testing.B) {
				var shares []float64
				for b.Loop() {
					shares = append(shares, c.Run(b, dialect, func(d slowapi.Deployment) slowapi.Instance { return startCaller(b, d) }))
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(median(shares), "share")
				if c.Target > 0 {
					b.ReportMetric(median(shares)/c.Target, "of-target")
				}
			})
		}
	}
}

func startCaller(b *testing.B, d slowapi.Deployment) slowapi.Instance {
	classify := task.Define[string]("Classify").Handle(func(ctx context.Context, t *task.Of[string]) error { return callProvider(ctx, d.API, t) })
	workers := &database{B: b, dsn: d.Database, concurrency: d.Settings.Concurrency}
	return slowapi.Instance{Stop: workers.runService(service.Config{Tasks: task.Types(classify), YAML: d.Settings.YAML()})}
}

func callProvider(ctx context.Context, api string, t *task.Of[string]) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, api, nil)
	if err != nil {
		return err
	}
	req.Header = http.Header{"Idempotency-Key": {t.ID}, "Customer": {t.Args}}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusTooManyRequests {
		return task.HoldType(fmt.Errorf("refused: %s", res.Status), task.ParseRetryAfter(res.Header.Get("Retry-After")))
	}
	if tokens, err := strconv.ParseFloat(res.Header.Get("Tokens-Used"), 64); err == nil {
		return task.ReportCost(ctx, tokens)
	}
	return nil
}
