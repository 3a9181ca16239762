package daemon

import (
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relayprom"
)

// monitoredDaemon runs on a new SQLite outbox. In its configuration, DIR is the directory of outbox.db.
type monitoredDaemon struct {
	*Daemon
	t   *testing.T
	dir string
	db  *sql.DB
}

func startMonitored(t *testing.T, yaml string) *monitoredDaemon {
	t.Helper()
	m := &monitoredDaemon{t: t, dir: t.TempDir()}
	up(t, "sqlite:"+filepath.Join(m.dir, "outbox.db"))
	c := load(t, patient.YAML(strings.ReplaceAll(yaml, "DIR", m.dir)))
	warnings, err := os.Create(filepath.Join(m.dir, "warnings"))
	m.check(err)
	m.db, _, err = drivers.OpenDB(c.Sources[0])
	m.check(err)
	t.Cleanup(func() { warnings.Close(); m.db.Close() })
	log := slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	m.Daemon, err = New(t.Context(), Options{Config: c, Logger: log, Stdout: io.Discard})
	m.check(err)
	serve(t, m.Daemon)
	return m
}

func (m *monitoredDaemon) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *monitoredDaemon) file(name string) string {
	data, err := os.ReadFile(filepath.Join(m.dir, name))
	m.check(err)
	return string(data)
}

func (m *monitoredDaemon) enqueue(eventType, traceparent string) {
	_, err := m.db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, headers) values ('order', '1', ?, '{}', ?)`,
		eventType, fmt.Sprintf(`{"traceparent": %q}`, traceparent))
	m.check(err)
}

func (m *monitoredDaemon) checkMetricsAreDocumented() {
	response, err := http.Get("http://" + m.address + "/metrics")
	m.check(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	m.check(err)
	served := regexp.MustCompile(`# TYPE (outrider_\w+) (\w+)`).FindAllSubmatch(body, -1)
	if len(served) == 0 {
		m.t.Fatalf("no metrics are served: %s", body)
	}
	reference := doctest.Read(m.t, "docs/reference/metrics.md").Text
	for _, metric := range served {
		if !strings.Contains(reference, fmt.Sprintf("`%s` | %s", metric[1], metric[2])) {
			m.t.Errorf("%s is not documented", metric[1])
		}
	}
}

func TestMonitorMetrics(t *testing.T) {
	d := startMonitored(t, `
listen: 127.0.0.1:0
metrics: {database_every: 1s, sample_every: 1s}
sources: [{name: s, sqlite: {path: DIR/outbox.db}, heartbeat: {every: 1s}}]
destinations:
  - {name: all, log: {}, from: earliest, sla: {event_types: [{type: Paid, max_age: 30s}]}}
  - {name: paid, log: {}, from: earliest, match: "type:Paid", routes: [{match: "type:None", to: x}]}`)
	m := d.monitors[0]
	waitForGauge := func(want string) {
		testkit.Until(t, want, func() bool { return slices.Contains(shown(t, m.gauges), want) })
	}
	waitForGauge("outrider_sla_max_age_seconds{destination=all,event_type=Paid,source=s} 30")
	waitForGauge("outrider_sla_max_age_seconds{destination=paid,event_type=other,source=s} 300")
	waitForGauge("outrider_bulk_operation_remaining{source=s,verb=redrive} 0")
	testkit.Until(t, "the matching destination delivers a heartbeat", func() bool {
		series := slices.DeleteFunc(shown(t, m.heartbeat), func(s string) bool { return strings.Contains(s, "interval") })
		return len(series) == 1 && !strings.HasSuffix(series[0], " 0")
	})
	if warnings := d.file("warnings"); strings.Contains(warnings, "samples") {
		t.Errorf("without the ops tables: %s", warnings)
	}

	d.check(errorOf(migrate.Up(t.Context(), d.db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Ops})))
	service, err := drivers.OpenService(t.Context(), m.config, m.source.conf, d.log)
	d.check(err)
	defer service.Close()
	d.enqueue("Paid", sampledTrace)
	testkit.Until(t, "samples are recorded without a restart", func() bool {
		series, err := service.Series(t.Context(), ops.SeriesRequest{})
		d.check(err)
		return series.Total.P50Seconds != nil
	})
	testkit.Until(t, "the event without a route fails", func() bool {
		return slices.Contains(shown(t, m.source.gauges), "outrider_failed_events{destination=paid,event_type=other,source=s} 1")
	})
	d.checkMetricsAreDocumented()
	oncall := ops.Actor{Name: "oncall"}
	preview, err := service.Preview(t.Context(), oncall, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "type:Paid"})
	d.check(err)
	d.check(errorOf(service.PauseDestination(t.Context(), oncall, ops.PauseRequest{Destination: "paid", Reason: "maintenance"})))
	waitForGauge("outrider_destination_paused{destination=paid,source=s} 1")
	testkit.Until(t, "the relay pauses", func() bool { return m.redactedHealth().Destinations[1].Paused })
	d.check(errorOf(service.StartOperation(t.Context(), oncall, ops.StartRequest{Token: preview.Token, Reason: "route added"})))
	waitForGauge("outrider_bulk_operation_remaining{source=s,verb=redrive} 1")
}

func TestInboxMetric(t *testing.T) {
	db := migrated(t, "sqlite", filepath.Join(t.TempDir(), "inbox.db"), migrate.Options{Dialect: outrider.SQLite, Set: migrate.Inbox})
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.SQLite})
	for i := 0; i < 3 && err == nil; i++ {
		_, err = in.Once(t.Context(), outrider.WithoutTransaction(db), "billing", "1", func() error { return nil })
	}
	if got := gathered(t, relayprom.NewInbox(in, "billing")); err != nil || got[0] != "outrider_inbox_duplicates_total{consumer=billing} 2" {
		t.Errorf("%v, %v", got, err)
	}
}

func errorOf[T any](_ T, err error) error { return err }
