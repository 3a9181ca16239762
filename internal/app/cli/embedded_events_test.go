package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/embedded"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/text/shell"
)

// orderApplication is the application of the guide order-events.md, with a login that has no DDL privileges.
type orderApplication struct {
	*adoption
	ownerDSN string
	settings embedded.Settings
	blocks   map[string]string // of the guide, by ID
	topics   [2]string         // for orders and payments
	kafka    *kadm.Client
}

func newOrderApplication(t *testing.T, kind string) *orderApplication {
	t.Helper()
	id, broker := outrider.NewID()[24:], testdb.Kafka(t)
	a := &orderApplication{adoption: newAdoption(t, kind, "order_outbox", "select 1"), blocks: map[string]string{}, topics: [2]string{"orders-" + id, "payments-" + id}}
	testdb.Script(t, a.db, "../../../examples/adopted/orders/"+kind+".sql")
	for _, b := range doctest.Read(t, "docs/guides/order-events.md").Blocks("yaml", "properties", "sh") {
		a.blocks[b.ID] = strings.NewReplacer("order-events", a.topics[0], "payment-events", a.topics[1]).Replace(b.Code)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	a.kafka = kadm.NewClient(client)
	if _, err := a.kafka.CreateTopics(t.Context(), 1, 1, nil, a.topics[:]...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.kafka.DeleteTopics(context.Background(), a.topics[:]...); client.Close() })

	a.insert(t, "OrderCreated", "PUBLISHED")
	a.settings = embedded.Settings{Mode: "run", CreateTables: true, Properties: map[string]string{},
		FileText: mustRun(t, "adopt", "--embedded", "--db", a.dsn, "--table", a.table),
		Kafka:    &embedded.Kafka{Properties: map[string]string{"bootstrap.servers": broker}},
		Launcher: &embedded.LauncherSettings{Directory: t.TempDir(), Name: "shop"}}
	for _, p := range regexp.MustCompile(`(?m)^outrider\.((?:destinations|retention)\..*)=(.*)`).FindAllStringSubmatch(a.blocks["embedded-properties"], -1) {
		a.settings.Properties[p[1]] = p[2]
	}

	dsn, err := url.Parse(a.dsn)
	if err != nil {
		t.Fatal(err)
	}
	create, drop := "create user %s password 'secret1'; grant select, insert, update, delete on all tables in schema public to %[1]s", "drop owned by %s; drop user %[1]s"
	if kind == "mysql" {
		create, drop = "create user %s identified by 'secret1'; grant select, insert, update, delete, lock tables on `"+dsn.Path[1:]+"`.* to %[1]s", "drop user %s"
	}
	if kind == "postgres" { // the owner is not a superuser
		a.exec(t, fmt.Sprintf("create user o%s password 'secret2'; grant create on database %s to o%[1]s; grant create on schema public to o%[1]s", id, dsn.Path[1:]))
		t.Cleanup(func() { a.exec(t, fmt.Sprintf("drop owned by o%s cascade; drop user o%[1]s", id)) })
		a.exec(t, "alter table order_outbox owner to o"+id)
		dsn.User = url.UserPassword("o"+id, "secret2")
	}
	a.ownerDSN = dsn.String()
	mustRun(t, "migrate", "up", "--db", a.ownerDSN, "--set", "rows,ops") // as Flyway's user does
	a.exec(t, fmt.Sprintf(create, "u"+id))
	t.Cleanup(func() { a.exec(t, fmt.Sprintf(drop, "u"+id)) })
	dsn.User = url.UserPassword("u"+id, "secret1")
	a.settings.DSN = dsn.String()
	return a
}

func (a *orderApplication) insert(t *testing.T, eventType, status string) {
	t.Helper()
	a.exec(t, fmt.Sprintf(`insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status) values ('%s', 'order', '42', '%s', '{}', '%s')`,
		outrider.NewID(), eventType, status))
}

// expectMessages adds an event of each kind, and waits until the topics have so many messages.
func (a *orderApplication) expectMessages(t *testing.T, want [2]int64) {
	t.Helper()
	a.insert(t, "OrderCreated", "PENDING")
	a.insert(t, "PaymentCaptured", "PENDING")
	testkit.Eventually(t, func() error {
		offsets, err := a.kafka.ListEndOffsets(t.Context(), a.topics[:]...)
		if got := [2]int64{offsets[a.topics[0]][0].Offset, offsets[a.topics[1]][0].Offset}; got != want {
			return fmt.Errorf("the topics have %v messages, want %v: %w", got, want, err)
		}
		return nil
	})
}

func TestOrderEventsGuideInSpring(t *testing.T) {
	t.Parallel()
	a := newOrderApplication(t, "postgres")
	delete(a.settings.Properties, "destinations.events.to")
	a.settings.FileText += a.blocks["embedded-mapping"]
	child := startEmbedded(t, a.settings)
	a.expectMessages(t, [2]int64{1, 1})
	for line := range strings.Lines(a.blocks["launcher-check"]) {
		mustLaunch(t, strings.Replace(line, "/tmp/outrider-app/outriderctl-shop", child.launcher(t), 1))
	}
}

// prepareDestinations requires a start to fail, and runs the command in its error with the owner's address.
func prepareDestinations(t *testing.T, s embedded.Settings, ownerDSN string) (failure string) {
	t.Helper()
	line, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	cmd := childCommand(t.Context(), t, nil, []string{"embedded"})
	var output bytes.Buffer
	cmd.Stdout = &output
	input, _ := cmd.StdinPipe() // Run reports an error
	_, _ = input.Write(append(line, '\n'))
	err = cmd.Run()
	command := regexp.MustCompile(`and run: (.*)\n$`).FindStringSubmatch(output.String())
	if err == nil || command == nil || strings.Contains(output.String(), "secret1") {
		t.Fatalf("the start must fail, and end with a command: %v\n%s", err, &output)
	}
	if text, ok := launch(t, "OUTRIDER_DB="+shell.Quote(ownerDSN)+" "+command[1]); !ok || !strings.Contains(text, "next: start the application") {
		t.Fatalf("%s must succeed, and not suggest a relay with its file:\n%s", command[1], text)
	}
	file, err := os.ReadFile(regexp.MustCompile(`-c '?([^ ']+)`).FindStringSubmatch(command[1])[1])
	if err != nil || strings.Count(string(file), ".invalid:9092") != 2 {
		t.Errorf("a relay with this file must be unable to deliver: %v\n%s", err, file)
	}
	return output.String()
}

func TestCommandForASecondDestination(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind   string
		change func(*embedded.Settings)
	}{
		"postgres":           {"postgres", func(*embedded.Settings) {}},
		"mysql":              {"mysql", func(*embedded.Settings) {}},
		"without migrations": {"postgres", func(s *embedded.Settings) { s.CreateTables, s.Launcher, s.Directory = false, nil, s.Launcher.Directory }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newOrderApplication(t, c.kind)
			if c.kind == "mysql" {
				t.Cleanup(func() {
					a.exec(t, "drop database "+a.value(t, "select substring_index(substring_index(action_statement, '_copies`', 1), '`', -1) "+
						"from information_schema.triggers where trigger_schema = database() limit 1")+"_copies")
				})
			}
			a.settings.Properties["destinations.payments.to"], a.settings.Properties["destinations.payments.match"] = a.topics[1], "type:Payment*"
			a.settings.Properties["destinations.payments.from"] = "earliest"
			c.change(&a.settings)
			if failure := prepareDestinations(t, a.settings, a.ownerDSN); !strings.Contains(failure, "give it routes") {
				t.Errorf("routes are not suggested:\n%s", failure)
			}
			startEmbedded(t, a.settings)
			a.expectMessages(t, [2]int64{2, 1})
		})
	}
}

func TestCommandForASecondDestinationOfTheMySQLOutbox(t *testing.T) {
	t.Parallel()
	a := newOrderApplication(t, "mysql")
	mustRun(t, "migrate", "up", "--db", a.dsn)
	a.settings.FileText = "destinations: [{name: audit, log: {}}]"
	if failure := prepareDestinations(t, a.settings, a.ownerDSN); strings.Contains(failure, "routes") {
		t.Errorf("routes cannot replace another sink:\n%s", failure)
	}
	startEmbedded(t, a.settings)
}
