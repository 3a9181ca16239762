package embedded

import (
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

func nodeApplication(o Options) Settings {
	return Settings{Mode: modePrint, Client: "node", DSN: "postgresql+asyncpg://app:p%40ss@db/shop", Tasks: application().Tasks, Options: o}
}

func TestOptionsOverrideAndCompleteTheFile(t *testing.T) {
	s := nodeApplication(Options{To: "kafka://a:9092/{type}", Concurrency: "7", Prefetch: "3", Rate: "120/m", Timeout: "90000ms", ShutdownWait: "1500ms", Retention: "86400000ms"})
	s.FileText = "workers: [{name: mail, concurrency: 2}]\ndestinations: [{name: events, kafka: {linger: 7ms}}]"
	c := separateRelay(t, s)
	if w := c.Workers[0]; len(c.Workers) != 1 || w.Concurrency != 7 || w.Prefetch != 3 || w.Rate.PerSecond != 2 || w.Timeout != 90*time.Second {
		t.Errorf("workers: %+v", c.Workers)
	}
	if d := c.Destinations[0]; d.To.String() != "{type}" || d.Kafka.Brokers[0] != "a:9092" || d.Kafka.Linger != 7*time.Millisecond || d.From != "" {
		t.Errorf("destination: %+v", d)
	}
	if r := c.Sources[0].Retention; r.Published != 24*time.Hour || r.Tasks.Done != 24*time.Hour || c.Relay.SoftTimeout != 1500*time.Millisecond {
		t.Errorf("retention %+v, shutdown wait %v", r, c.Relay.SoftTimeout)
	}
}

func TestFileOfTheClientReference(t *testing.T) {
	s := nodeApplication(Options{To: "kafka://a:9092/orders"})
	s.FileText = doctest.Read(t, "docs/reference/clients.md").Blocks("yaml")[0].Code
	if c := separateRelay(t, s); c.Sources[0].Postgres.Schema != "outrider" || c.Workers[0].MaxAttempts != 10 || c.Destinations[0].Kafka.TLS == nil {
		t.Errorf("the file's settings are missing: %+v", c)
	}
}

func TestDestinationOptionTakesEveryKindOfURL(t *testing.T) {
	for to, want := range map[string]string{
		"log:": "log:", "http://localhost:8080/hook": "127.0.0.1/32", "amqp://app:p%40ss@mq:5672/orders": "OUTRIDER_BROKER_PASSWORD",
		"https://example.com/hook?token=p%40ss": "OUTRIDER_WEBHOOK_URL", "nats://n:4222/orders": "nats:",
	} {
		if text, all := printed(t, nodeApplication(Options{To: to}), "config"); !strings.Contains(text, want) {
			t.Errorf("%s: want %q in:\n%s", to, want, all)
		}
	}
}

var springTerm = regexp.MustCompile(`outrider\.(embedded|worker|tasks|retention|destinations|migrations|print)|Spring|java |sqlite:path`)

func TestWrongOptionIsNamedAsInItsClient(t *testing.T) {
	for want, change := range map[string]func(*Settings){
		"the option concurrency":                         func(s *Settings) { s.Options.Concurrency = "0" },
		"the option prefetch":                            func(s *Settings) { s.Options.Prefetch, s.FileText = "1", "workers: [{name: w, every: 1s}]" },
		"the option rate":                                func(s *Settings) { s.Options.Rate = "fast" },
		"the option sharedConcurrency":                   func(s *Settings) { s.Options.SharedConcurrency = "0" },
		"the option cost.rate":                           func(s *Settings) { s.Options.Cost = map[string]string{"rate": "fast", "estimate": "1"} },
		"the option cost: estimate is required":          func(s *Settings) { s.Options.Cost = map[string]string{"rate": "5/s"} },
		"the option timeoutMs":                           func(s *Settings) { s.Options.Timeout = "-1ms" },
		"the option retentionMs":                         func(s *Settings) { s.Options.Retention = "NaNms" },
		"the option shutdown_wait":                       func(s *Settings) { s.Client, s.Options.ShutdownWait = "python", "soon" },
		"the option to":                                  func(s *Settings) { s.Options.To = "kafka://only-a-host" },
		"the option maxAttempts":                         func(s *Settings) { s.Options.MaxAttempts = "0" },
		"the option retryDelayMs":                        func(s *Settings) { s.Options.RetryDelay = "1ms" },
		"the option backoff.capMs":                       func(s *Settings) { s.Options.Backoff = map[string]string{"cap": "never"} },
		"the attempt limit of the handler for mail.Send": func(s *Settings) { s.Tasks.Handlers[0].MaxAttempts = new(0) },
		"lists no types":                                 func(s *Settings) { s.FileText, s.Tasks.Handlers = ownTable, []Handler{{MaxAttempts: new(2)}} },
		"a line end":                                     func(s *Settings) { s.Mode, s.DSN = modeRun, s.DSN+"?sslmode=disable\r" },
		"the DSN contains a line end":                    func(s *Settings) { s.Mode, s.DSN = modeRun, "mysql://app@db/shop\n" },
		"unsupported scheme":                             func(s *Settings) { s.DSN = "" },
		"needs PostgreSQL":                               func(s *Settings) { s.DSN = "sqlite:///shop.db" },
		"there is nothing to run":                        func(s *Settings) { s.Mode, s.Tasks.Handlers = modeRun, nil },
		"destination orders: it has":                     func(s *Settings) { s.FileText = "destinations: [{name: orders, to: t}]" },
	} {
		s := nodeApplication(Options{})
		change(&s)
		if text, all := printed(t, s, "failed"); !strings.Contains(text, want) || springTerm.MatchString(all) {
			t.Errorf("want %q, and nothing about Spring, in:\n%s", want, all)
		}
	}
}

func TestHintsNameTheClientsOptions(t *testing.T) {
	hints := clientHints(nodeApplication(Options{}), &config.Config{Sources: make([]config.Source, 1), Workers: make([]config.Worker, 1)})
	hints.Command = "ctl"
	text := hints.Apply("raise the worker's timeout or max_conns; see outrider cleanup run --dry-run; add `retention: {published: 7d, discarded: 30d}` to the source")
	if !strings.Contains(text, "raise the option timeoutMs or max_conns") || !strings.Contains(text, "add the option retentionMs") || springTerm.MatchString(text) {
		t.Error(text)
	}
}

func TestSharedLimitsAsOptionsAndProperties(t *testing.T) {
	node := nodeApplication(Options{SharedConcurrency: "5", Cost: map[string]string{"rate": "120/m", "estimate": "0.5"}})
	node.FileText = "workers: [{name: w, types: [{name: mail.Send, group_rate: 3/s, cost: {estimate: 0}}]}]"
	spring := application()
	maps.Copy(spring.Properties, map[string]string{"worker.shared-concurrency": "5", "worker.cost.rate": "120/m", "worker.cost.estimate": "0.5",
		"worker.types.mail.Send.group-rate": "3/s", "worker.types.mail.Send.cost.estimate": "0"})
	for _, s := range []Settings{node, spring} {
		w := separateRelay(t, s).Workers[0]
		typed := w.Types[0]
		if w.SharedConcurrency != 5 || *w.Cost != (config.WorkerCost{Rate: config.CostRate{PerSecond: 2, Written: "120/m"}, Estimate: 0.5}) || typed.GroupRate.String() != "3/s" || *typed.Cost != (config.TypeCost{}) {
			t.Errorf("client %q: %+v", s.Client, w)
		}
	}
}

func TestDeliveryTestsWaitForNoCostOrGroupRate(t *testing.T) {
	s := nodeApplication(Options{Cost: map[string]string{"rate": "1/h", "estimate": "1"}})
	s.Mode, s.FileText = modeTest, "workers: [{name: w, types: [{name: mail.Send, group_rate: 1/h, cost: {estimate: 0.5}}]}]"
	files := &certificateFiles{onlyNames: true}
	draft, err := configure(s, files, &login{files: files}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := draft.Parse()
	if err != nil {
		t.Fatal(err)
	}
	if w := parsed.Workers[0]; w.Cost != nil || w.Types[0].Cost != nil || w.Types[0].GroupRate.PerSecond != 0 {
		t.Errorf("got %+v", w)
	}
}

func TestRetryOptions(t *testing.T) {
	s := nodeApplication(Options{MaxAttempts: "8", RetryDelay: "2000ms", Backoff: map[string]string{"base": "1000ms", "cap": "60000ms"}})
	s.Tasks.Handlers = []Handler{{Type: "Own", MaxAttempts: new(2)}, {Type: "InFile", MaxAttempts: new(2)}, {Type: "Plain"}}
	s.FileText = "workers: [{name: w, max_attempts: 3, types: [{name: InFile, max_attempts: 4}]}]"
	w := separateRelay(t, s).Workers[0]
	if w.MaxAttempts != 8 || w.RetryDelay != 2*time.Second || w.Backoff.Base != time.Second || w.Backoff.Cap != time.Minute {
		t.Errorf("worker: %+v", w)
	}
	got := map[string]int{}
	for _, typed := range w.Types {
		got[typed.Name] = typed.MaxAttempts
	}
	if !maps.Equal(got, map[string]int{"Own": 2, "InFile": 4, "Plain": 0}) {
		t.Errorf("attempts: %v", got)
	}
}
