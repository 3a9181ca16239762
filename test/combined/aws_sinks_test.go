package combined

import (
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// awsRelay is a relay that sends a native outbox to FIFO targets on a mock.
type awsRelay struct {
	*copiedTable
	mock    *awstest.Mock
	service string
}

func TestSQSAndSNS(t *testing.T) {
	t.Parallel()
	for service, dialect := range map[string]string{"sqs": "postgres", "sns": "mysql"} {
		t.Run(service, func(t *testing.T) {
			t.Parallel()
			address, err := url.Parse(map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL}[dialect](t))
			check(t, err)
			db := &database{t: t, variant: variant{Kind: native, Dialect: dialect}, url: address, connections: map[grants.Role]*sql.DB{}}
			db.applyDelay()
			a := &awsRelay{&copiedTable{deployment: &deployment{t: t, dir: t.TempDir(), db: db}}, awstest.NewMock(), service}
			t.Cleanup(a.mock.Close)
			for _, name := range []string{"orders.fifo", "moved.fifo", "dead.fifo"} {
				a.mock.Create(name, map[string]string{"SubscriptionsConfirmed": "0"})
			}
			a.route("orders.fifo")
			a.run(superuser, "migrate", "up")
			a.run(superuser, "migrate", "up", "--set", "ops")
			a.start(superuser)
			a.replayAndRedrive()
			a.waitThroughFaults()
			a.pauseAndReload()
			a.diagnose()
		})
	}
}

func (a *awsRelay) route(target string) {
	a.writeFile(string(superuser)+".yaml", patient.YAML(fmt.Sprintf(`listen: "off"
sources: [{name: shop, %s: {dsn: %q}}]
destinations:
  - name: orders
    %s: {region: %s, account: "%s", endpoint: %q, aws: {access_key_id: %s, secret_access_key: %s}}
    routes: [{match: "type:Refund*", to: "{type}"}, {to: %s}]
    dead_letter: dead.fifo
    from: earliest
    retry: {max_attempts: 1}
    breaker: {cap: 1s}
`, a.db.Dialect, a.db.dsn(superuser), a.service, awstest.Region, awstest.Account, a.mock.URL, awstest.AccessKey, awstest.SecretKey, target)))
}

func (a *awsRelay) add(ref string) {
	a.db.exec(superuser, "insert into outbox_events (aggregate_type, aggregate_id, event_key, event_type, payload) values ('order', '%[1]s', '%[1]s', '%[2]s', '%[1]s')", ref, placed)
}

func (a *awsRelay) awaitBodies(target, want string) {
	a.t.Helper()
	testkit.Eventually(a.t, func() error {
		var bodies []string
		for _, m := range a.mock.Messages(target) {
			bodies = append(bodies, m.Body)
		}
		if got := strings.Join(bodies, " "); got != want {
			return fmt.Errorf("%s has %q, want %q", target, got, want)
		}
		return nil
	})
}

func (a *awsRelay) awaitOutput(text string, args ...string) {
	a.t.Helper()
	testkit.Eventually(a.t, func() error {
		if r := a.local(superuser, args...); !strings.Contains(r.stdout, text) {
			return fmt.Errorf("want %q in %v", text, r)
		}
		return nil
	})
}

func (a *awsRelay) operate(verb string) {
	preview := decode[struct{ Token string }](a.t, a.run(superuser, verb, "--all", "--dry-run", "-o", "json"))
	a.run(superuser, verb, "--token", preview.Token, "--reason", "test")
}

// replayAndRedrive checks that deduplication discards no copy that an operator asks for.
func (a *awsRelay) replayAndRedrive() {
	a.add("first")
	a.awaitOutput("first", "list", "--where", "state:published")
	a.operate("replay")
	a.awaitBodies("orders.fifo", "first first")

	a.mock.Inject(func(r awstest.Request) (f awstest.Fault) {
		if r.Target == "orders.fifo" {
			f.Entries = map[string]awstest.Error{"refused": {Status: 400, Code: "InvalidMessageContents"}}
		}
		return f
	})
	a.add("refused")
	a.awaitOutput("refused", "list", "--where", "state:failed")
	a.run(superuser, "retry", a.rowID("refused"))
	a.awaitBodies("dead.fifo", "refused refused")
	a.awaitOutput("refused", "list", "--where", "state:failed")
	a.mock.Inject(nil)
	a.operate("redrive")
	a.awaitBodies("orders.fifo", "first first refused")
}

func (a *awsRelay) rowID(ref string) (id string) {
	check(a.t, a.db.connect(superuser).QueryRow("select id from outbox_events where aggregate_id = '"+ref+"'").Scan(&id))
	return id
}

// waitThroughFaults relies on max_attempts: an event that used its only attempt would not arrive.
func (a *awsRelay) waitThroughFaults() {
	want := "first first refused"
	for _, e := range []awstest.Error{{Status: 400, Code: "ThrottlingException"}, {Status: 403, Code: "ExpiredToken"}, {Status: 503, Code: "ServiceUnavailable"}} {
		a.mock.Inject(func(awstest.Request) awstest.Fault { return awstest.Fault{Request: &e} })
		ref := fmt.Sprint("waits-", e.Status)
		a.add(ref)
		a.awaitOutput(e.Code, "status")
		a.mock.Inject(nil)
		want += " " + ref
		a.awaitBodies("orders.fifo", want)
	}
}

func (a *awsRelay) pauseAndReload() {
	awaitPause(a.t, func() string { return a.run(superuser, "pause", "orders", "--reason", "moving") })
	a.add("later")
	a.route("moved.fifo")
	testkit.Eventually(a.t, func() error {
		if !strings.Contains(a.relayLog(), "reloaded") {
			return fmt.Errorf("the relay has not reloaded")
		}
		return nil
	})
	a.awaitBodies("moved.fifo", "")
	a.run(superuser, "resume", "orders")
	a.awaitBodies("moved.fifo", "later")
}

func (a *awsRelay) diagnose() {
	report := a.local(superuser, "doctor").stdout
	wantText(a.t, report, "{type} depend on the event")
	if strings.Contains(report, "destination-unavailable") || strings.Contains(report, "destination-unsubscribed") != (a.service == "sns") {
		a.t.Errorf("doctor:\n%s", report)
	}
	a.mock.Inject(func(r awstest.Request) (f awstest.Fault) {
		if strings.HasSuffix(r.Action, "Attributes") {
			f.Request = &awstest.Error{Status: 403, Code: "AccessDenied"}
		}
		return f
	})
	if report = a.local(superuser, "doctor").stdout; strings.Contains(report, "destination-unavailable") || !strings.Contains(report, "moved.fifo was not examined") {
		a.t.Errorf("doctor with the minimal policy:\n%s", report)
	}
}

func readQueue(emulator *awstest.Emulator, queue string) reader {
	return func() (bodies []string) {
		for _, m := range emulator.Receive(queue, 0) {
			bodies = append(bodies, *m.Body)
		}
		return bodies
	}
}
