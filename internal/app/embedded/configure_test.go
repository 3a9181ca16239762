package embedded

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const (
	password   = "p@ss w${ord}"
	signingKey = "whsec_c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0"
	ownTable   = `
sources:
  - name: jobs
    postgres: {dsn: "postgres://dev@laptop/dev"}
    table: {name: jobs, payload: (none), attempts: attempts, claimed_at: claimed_at, status: {pending: [NEW, "NULL"], publishing: RUNNING, failed: FAILED}}
workers:
  - {name: classify, source: jobs, url: , every: 1s, http: {secrets: [{env: WEBHOOK_SECRET}]}}
`
)

// application has Kafka, one handler and one destination.
func application() Settings {
	return Settings{
		Mode:       modePrint,
		Database:   Database{JDBC: dburl.JDBC{URL: "jdbc:postgresql://db:5432/shop?prepareThreshold=0&unknownTuning=1", User: "app", Password: password}},
		Kafka:      &Kafka{Properties: map[string]string{"bootstrap.servers": "PLAINTEXT://a:9092,b:9092", "linger.ms": "5", "interceptor.classes": "x.Y"}},
		Tasks:      &Tasks{URL: "http://127.0.0.1:8081/outrider/tasks", Handlers: []Handler{{Type: "mail.Send"}}},
		Properties: map[string]string{"destinations.orders.to": "order-events"},
	}
}

// printed returns the text of the messages of one kind, and of all messages.
func printed(t *testing.T, s Settings, kind string) (text, all string) {
	t.Helper()
	line, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	Run(t.Context(), bytes.NewReader(line), &out, "v1")
	for line := range strings.Lines(out.String()) {
		if rest, ok := strings.CutPrefix(line, kind+" "); ok {
			text += rest
		}
	}
	if strings.Contains(out.String(), "p@ss") || strings.Contains(out.String(), "p%40ss") || strings.Contains(out.String(), placeholderSecret) {
		t.Errorf("the output has a credential:\n%s", &out)
	}
	return text, out.String()
}

// separateRelay returns the printed configuration, as a relay reads it.
func separateRelay(t *testing.T, s Settings) *config.Config {
	t.Helper()
	text, all := printed(t, s, "config")
	c, err := config.Parse("outrider.yaml", []byte(text), func(name string) (string, bool) {
		if !strings.Contains(text, "# Set "+name) {
			return os.LookupEnv(name)
		}
		return map[string]string{dsnVariable: "postgres://app@db/shop", "WEBHOOK_SECRET": signingKey, "KAFKA_PASSWORD": password}[name], true
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, all)
	}
	return c
}

func TestPrefetchProperty(t *testing.T) {
	s := application()
	s.Properties["worker.prefetch"] = "8"
	if w := separateRelay(t, s).Workers[0]; w.Prefetch != 8 {
		t.Errorf("got %+v", w)
	}
}

func TestPrintedConfiguration(t *testing.T) {
	t.Parallel()
	s := application()
	s.Tasks.Handlers = append(s.Tasks.Handlers, Handler{Type: "Digest", Cron: "0 3 * * *", Zone: "Asia/Seoul"})
	maps.Copy(s.Properties, map[string]string{
		"destinations.orders.retry.maxattempts": "7", "worker.retry.delay": "10m", "worker.types.mail.Send.rate": "5/s", "worker.types.digest.max-attempts": "2",
		"retention.tasks.done": "7d",
	})
	maps.Copy(s.Kafka.Properties, map[string]string{
		"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "key.serializer": kafkaPackage + "serialization.LongSerializer",
		"sasl.jaas.config": `x.ScramLoginModule required username='a "b"' password="` + password + `";`,
	})
	s.Kafka.TLS.CA = "certificates"
	const want = `# Export kafka-ca.pem from the application's key store.
# Set OUTRIDER_DB to the database address, with its password.
# Set WEBHOOK_SECRET to the application's outrider.tasks.secrets.
# Set KAFKA_PASSWORD to the password for Kafka.
sources:
  - name: main
    postgres:
      dsn: {env: OUTRIDER_DB}
    retention:
      tasks:
        done: 7d
destinations:
  - name: orders
    retry:
      max_attempts: 7
    to: order-events
    source: main
    kafka:
      brokers: "a:9092,b:9092"
      key_format: int64
      tls:
        ca_file: kafka-ca.pem
      sasl:
        mechanism: SCRAM-SHA-512
        user: "a \"b\""
        password: {env: KAFKA_PASSWORD}
workers:
  - name: tasks
    source: main
    types:
      - name: mail.Send
        rate: 5/s
      - name: Digest
        max_attempts: 2
    schedules:
      - name: Digest
        type: Digest
        cron: "0 3 * * *"
        zone: Asia/Seoul
    url: "http://127.0.0.1:8081/outrider/tasks"
    http:
      allow: "127.0.0.1/32, ::1/128"
      secrets: {env: WEBHOOK_SECRET}
    retry_delay: 10m
listen: off
relay:
  max_bytes: 2MiB
  max_bytes_in_flight: 8MiB
`
	if got, all := printed(t, s, "config"); got != want {
		t.Errorf("got:\n%s", all)
	}
	if c := separateRelay(t, s); len(c.Destinations[0].Kafka.Brokers) != 2 || c.Admin != nil {
		t.Errorf("a relay reads %+v", c)
	}
}

func TestMappingIsCombinedWithTheApplication(t *testing.T) {
	t.Parallel()
	s := application()
	s.FileText, s.Properties, s.Tasks.Handlers = ownTable, nil, []Handler{{Type: ""}, {Type: "Mail"}}
	c := separateRelay(t, s)
	own, native := c.Workers[0], c.Workers[1]
	if own.Name != "classify" || len(own.Types) != 0 || own.URL.String() != s.Tasks.URL || native.Types[0].Name != "Mail" || native.Source == own.Source {
		t.Errorf("the workers are %+v", c.Workers)
	}
	if table := c.Sources[0].Table; !table.NoPayload || len(table.AlsoPending) != 1 || strings.Contains(c.Sources[0].Postgres.DSN.Reveal(), "laptop") {
		t.Errorf("the table is %+v", table)
	}
}

func TestKeysOfJobTablesAreKept(t *testing.T) {
	t.Parallel()
	s := application()
	s.FileText = strings.Replace(ownTable, `name: jobs, `, `name: jobs, claim_order: [priority desc nulls last, run_at], max_retries: retries, `, 1)
	s.Properties, s.Tasks.Handlers = nil, []Handler{{Type: ""}}
	if table := separateRelay(t, s).Sources[0].Table; strings.Join(table.ClaimOrder, "; ") != "priority desc nulls last; run_at" || table.MaxRetries != "retries" {
		t.Errorf("the table is %+v", table)
	}
}

func TestMaxConnsOverridesEachSource(t *testing.T) {
	t.Parallel()
	s := application()
	s.FileText = strings.Replace(ownTable, `dev"}`, `dev", max_conns: 9}`, 1)
	s.Properties, s.Tasks.Handlers = nil, []Handler{{Type: ""}, {Type: "Mail"}} // Mail needs a second source
	check := func(own, added int) {
		t.Helper()
		if c := separateRelay(t, s).Sources; c[0].Postgres.MaxConns != own || c[1].Postgres.MaxConns != added {
			t.Errorf("max_conns is %d and %d, want %d and %d", c[0].Postgres.MaxConns, c[1].Postgres.MaxConns, own, added)
		}
	}
	check(9, 6)
	s.MaxConns = new(3)
	check(3, 3)
}

func TestDefaultTimeout(t *testing.T) {
	t.Setenv("TEST_STUCK_AFTER", "20m")
	for _, c := range []struct {
		table, worker, property string
		want                    time.Duration
	}{
		{want: 4*time.Minute + 50*time.Second},
		{table: "claimed_by: owner,", want: time.Hour},
		{table: `claimed_by: "${TEST_UNSET:-}",`, want: 4*time.Minute + 50*time.Second},
		{table: "stuck_after: 1s,", want: 875 * time.Millisecond},
		{table: "stuck_after: PT3H,", want: 3*time.Hour - 10*time.Second},
		{table: "stuck_after: 7d,", want: 24 * time.Hour},
		{table: `stuck_after: "${TEST_STUCK_AFTER}",`, want: 20*time.Minute - 10*time.Second},
		{worker: "timeout: 30s,", want: 30 * time.Second},
		{worker: "timeout: 30s,", property: "2m", want: 2 * time.Minute},
	} {
		s := application()
		s.FileText = strings.NewReplacer("table: {", "table: {"+c.table, "url: ,", "url: ,"+c.worker).Replace(ownTable)
		s.Properties, s.Tasks.Handlers = map[string]string{}, []Handler{{Type: ""}, {Type: "Mail"}} // Mail is in outbox_tasks
		if c.property != "" {
			s.Properties["worker.timeout"] = c.property
		}
		if w := separateRelay(t, s).Workers; w[0].Timeout != c.want || w[1].Timeout != time.Hour {
			t.Errorf("%+v: the timeouts are %v and %v", c, w[0].Timeout, w[1].Timeout)
		}
	}
}

func TestTimeoutOfAType(t *testing.T) {
	t.Parallel()
	s := application()
	s.Tasks.Handlers = append(s.Tasks.Handlers, Handler{Type: "Export"})
	s.Properties["worker.types.Export.timeout"] = "3h"
	if w := separateRelay(t, s).Workers[0]; w.Timeout != time.Hour || w.Types[0].Timeout != 0 || w.Types[1].Timeout != 3*time.Hour {
		t.Errorf("the timeout is %v, and the types are %+v", w.Timeout, w.Types)
	}
}

func TestInvalidStuckAfterIsTheOnlyError(t *testing.T) {
	t.Parallel()
	s := application()
	s.FileText, s.Properties = strings.Replace(ownTable, "table: {", "table: {stuck_after: soon,", 1), nil
	if got, all := printed(t, s, "failed"); !strings.Contains(got, "stuck_after") || strings.Contains(got, "timeout") {
		t.Error(all)
	}
}

func TestRefusalsNameTheSetting(t *testing.T) {
	t.Parallel()
	kafka := func(pairs ...string) func(*Settings) {
		return func(s *Settings) {
			for i := 0; i < len(pairs); i += 2 {
				s.Kafka.Properties[pairs[i]] = pairs[i+1]
			}
		}
	}
	for want, change := range map[string]func(*Settings){
		"socketFactory":                         func(s *Settings) { s.Database.URL += "&socketFactory=x.Y" },
		"sslhostnameverifier":                   func(s *Settings) { s.Database.Properties = map[string]string{"sslhostnameverifier": "x.Y"} },
		"jdbc:h2:mem... is not supported":       func(s *Settings) { s.Database.URL = "jdbc:h2:mem:test;PASSWORD=" + password },
		"outrider.embedded.max-conns: ":         func(s *Settings) { s.MaxConns = new(0) },
		"several hosts":                         func(s *Settings) { s.Database.URL = "jdbc:mysql://a,b/shop" },
		"partitioner.class":                     kafka("partitioner.class", "x.Y"),
		"key.serializer":                        kafka("key.serializer", "x.JsonSerializer"),
		"sasl.mechanism":                        kafka("security.protocol", "SASL_PLAINTEXT"),
		"ssl.endpoint.identification.algorithm": kafka("security.protocol", "SSL", "ssl.endpoint.identification.algorithm", ""),
		"no Kafka ProducerFactory":              func(s *Settings) { s.Kafka = nil },
		"outrider.worker.evry: unknown":         func(s *Settings) { s.Properties["worker.evry"] = "1s" },
		"write 200000/m or 200/m":               func(s *Settings) { s.Properties["worker.rate"] = "200.000/m" },
		"write 5000/m":                          func(s *Settings) { s.Properties["worker.types.mail.Send.rate"] = "5,000 rpm" },
		"write 1500": func(s *Settings) {
			s.Properties["worker.cost.rate"], s.Properties["worker.cost.estimate"] = "9000/15m", "1,500"
		},
		"outrider.worker.every: ":               func(s *Settings) { s.Properties["worker.every"] = "soon" },
		"outrider.worker.types.Typo.rate names": func(s *Settings) { s.Properties["worker.types.Typo.rate"] = "1" },
		"its name instead of an index":          func(s *Settings) { s.Properties["worker.types.0.name"] = "mail.Send" },
		"the handler for mail.Send: ":           func(s *Settings) { s.Tasks.Handlers[0].Cron = "often" },
		"extra.yaml:2: log.level":               func(s *Settings) { s.FileName, s.FileText = "extra.yaml", "log:\n  level: loud" },
		"outrider v1 cannot read the settings":  func(s *Settings) { s.Mode = "later" },
	} {
		s := application()
		change(&s)
		if got, all := printed(t, s, "failed"); !strings.Contains(got, want) {
			t.Errorf("want %q, got:\n%s", want, all)
		}
	}
}

func TestVerificationIsNotWeakened(t *testing.T) {
	t.Parallel()
	files := dburl.TLSFiles{CA: "ca", Cert: "cert", Key: "key"}
	for url, want := range map[string]string{
		"jdbc:postgresql://h/d?sslmode=require&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory": "postgresql://h/d?sslcert=cert&sslkey=key&sslmode=verify-ca&sslrootcert=ca",
		"jdbc:mysql://h/d?sslMode=VERIFY_CA&trustCertificateKeyStoreUrl=file:x&useUnknown=1":        "mysql://h/d?ssl-ca=ca&ssl-cert=cert&ssl-key=key&ssl-mode=VERIFY_CA",
		"jdbc:mariadb://h/d?sslMode=verify-full&trustStore=x":                                       "mariadb://h/d?ssl-ca=ca&ssl-cert=cert&ssl-key=key&ssl-mode=verify-full",
	} {
		if got, err := (dburl.JDBC{URL: url}).DSN(files); got != want || err != nil {
			t.Errorf("%s: got %s, %v", url, got, err)
		}
	}
}

func TestEnvironmentOverridesADestinationWithPunctuation(t *testing.T) {
	t.Parallel()
	for name, variable := range map[string]string{"order-events": "orderevents", "orders_2": "orders2"} {
		s := application()
		s.Properties = map[string]string{"destinations." + name + ".to": "orders", "destinations." + variable + ".retry.maxattempts": "7"}
		if d := separateRelay(t, s).Destinations; len(d) != 1 || d[0].Name != name || d[0].Retry.MaxAttempts != 7 {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestPrintedConfigurationNamesTheConnectionParameters(t *testing.T) {
	t.Parallel()
	s := application()
	s.Database.URL += "&currentSchema=s1&sslmode=verify-full&password=p%40ss"
	if got, all := printed(t, s, "config"); !strings.Contains(got, "?search_path=s1&sslmode=verify-full") {
		t.Error(all)
	}
}

func TestPropertiesAreLimited(t *testing.T) {
	s := application()
	s.Tasks.Handlers = make([]Handler, maxProperties+1)
	if failure, all := printed(t, s, "failed"); !strings.Contains(failure, "more than 1000") {
		t.Errorf("got %s", all)
	}
}

// FuzzProperties only prints the configuration. Each line is a property, or else a task type.
func FuzzProperties(f *testing.F) {
	f.Add("destinations.a.to=b\nretention.published=7d\ntasks.concurrency=2\nmail.Other")
	for _, line := range []string{"destinations.d§.to=t\n", "destinations.orders.http.headers.h§=v\n", "unknown§=v\n", "type§\n"} {
		lines := strings.SplitAfter(testkit.Fill(line, 64<<10), "\n")
		f.Add(strings.Join(lines[:maxProperties-2], ""))
		f.Add(strings.Join(lines, ""))
	}
	f.Add("destinations." + testkit.Fill("a.", 64<<10) + "to=t")
	f.Fuzz(func(t *testing.T, text string) {
		testkit.LimitCost(t)
		s := application()
		for line := range strings.Lines(text) {
			if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
				s.Properties[name] = value
			} else {
				s.Tasks.Handlers = append(s.Tasks.Handlers, Handler{Type: name})
			}
		}
		line, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if ok := Run(t.Context(), bytes.NewReader(line), &out, "v1"); !strings.HasPrefix(out.String(), map[bool]string{true: "config ", false: "failed "}[ok]) {
			t.Errorf("Run returned %t, and sent %.200q", ok, &out)
		}
	})
}

func TestOversizedSettingsNameTheLimit(t *testing.T) {
	s := application()
	s.FileText = strings.Repeat("#", maxMessage)
	if text, _ := printed(t, s, "failed"); !strings.Contains(text, "limit of 8 MiB") {
		t.Error(text)
	}
}
