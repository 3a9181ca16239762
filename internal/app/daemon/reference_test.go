package daemon

import (
	"flag"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/promregistry"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/relayprom"
	"github.com/outrider-dev/outrider/store"
)

var update = flag.Bool("update", false, "write the metrics reference")

// The metrics reference is generated from the collectors' descriptors.
func TestReference(t *testing.T) {
	// A histogram reports its type only after an observation.
	relays, tasks := relayprom.New(relayprom.Config{}), relayprom.NewTasks("shop")
	hooks := relays.Hooks()
	hooks.Event("orders", &outrider.Record{}, relay.EventOutcome{Outcome: relay.Published})
	hooks.Publish("orders", 1, 0)
	hooks.Claim("orders", 1, 0)
	hooks.Settle("orders", 1, 0)
	tasks.Ended(&store.Task{Record: &outrider.Record{}}, store.Outcome{}, 0)

	gauges, own := newDatabaseGauges("shop", nil, config.Metrics{}, nil), promregistry.Collector
	page := metricsSection(t, "Database metrics", own(gauges), own(newServiceGauges(gauges))) +
		metricsSection(t, "Relay metrics", relays, own(newHeartbeat("shop", 0)), own(newSchemaErrors("shop")), promregistry.New("")) +
		metricsSection(t, "Capture metrics", own(newCaptureMetrics("shop"))) +
		metricsSection(t, "Retention metrics", own(newRetentionMetrics("shop", "outbox_events"))) +
		metricsSection(t, "Certificate metrics", own(newCertificates(nil, nil))) +
		metricsSection(t, "Task metrics", tasks) +
		metricsSection(t, "Inbox metrics", relayprom.NewInbox(&inbox.Inbox{}, "billing"))
	doctest.CheckGenerated(t, "docs/reference/metrics.md", page, *update)
}

// descriptorFields parses Desc.String, because a Desc has no exported fields.
var descriptorFields = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*").*variableLabels: \{(.*?)\}`)

func metricsSection(t *testing.T, title string, collectors ...prometheus.Collector) string {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors...)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	observed := map[string]string{}
	for _, f := range families {
		observed[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	descriptors := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptors)
		registry.Describe(descriptors)
	}()
	var rows []string
	for d := range descriptors {
		m := descriptorFields.FindStringSubmatch(d.String())
		if m == nil {
			t.Fatalf("cannot parse %s", d)
		}
		name, kind := m[1], "gauge"
		switch {
		case !strings.HasPrefix(name, "outrider_"):
			continue
		case observed[name] != "":
			kind = observed[name]
		case strings.HasSuffix(name, "_total"):
			kind = "counter"
		}
		help, err := strconv.Unquote(m[2])
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, doctest.Row("`"+name+"`", kind, strings.ReplaceAll(m[3], ",", ", "), help))
	}
	slices.Sort(rows)
	return "\n## " + title + "\n\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n" + strings.Join(rows, "")
}
