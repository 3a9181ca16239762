package examples

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestGuideShowsTheBillingExample(t *testing.T) {
	t.Parallel()
	files := map[string]string{
		"billing-kafka":      "java/example/billing/KafkaBilling.java",
		"billing-rabbitmq":   "java/example/billing/RabbitBilling.java",
		"billing-properties": "resources/application.properties",
	}
	blocks := map[string]string{}
	for _, b := range doctest.Read(t, "docs/guides/spring.md").Blocks("java", "properties") {
		blocks[b.ID] = strings.Join(strings.Fields(b.Code), " ")
	}
	for id, file := range files {
		code := strings.Join(strings.Fields(doctest.Read(t, "examples/spring/billing/src/main/"+file).Text), " ")
		if blocks[id] == "" || !strings.Contains(code, blocks[id]) {
			t.Errorf("the block %s of spring.md is not part of %s", id, file)
		}
	}
}

// Orders go from an adopted table, through relays with default settings, to the consumer of the Spring guide.
func TestEachOrderHasOneInvoice(t *testing.T) {
	testkit.Timed(t, "outages with the default timeouts and leases")
	t.Run("Kafka", func(t *testing.T) { billThroughFaults(t, privateKafka) })
	t.Run("RabbitMQ", func(t *testing.T) {
		billThroughFaults(t, func(d *deployment) broker { return boundedQueue(d, "classic") })
	})
	t.Run("RabbitMQ quorum", func(t *testing.T) {
		requireRabbitMQ4(t)
		billThroughFaults(t, func(d *deployment) broker { return boundedQueue(d, "quorum") })
	})
}

func billThroughFaults(t *testing.T, newBroker func(*deployment) broker) { //nolint:thelper // the body of a test
	t.Parallel()
	const batch, orders, published = 1000, 5000, "order_outbox where status = 'PUBLISHED'"
	billing := deploySpring(t, "billing", testdb.Postgres)
	broker := newBroker(billing)
	shop := deployOrderTable(t, broker.destination)
	startConsumer := func() process { return billing.start("java", billing.javaArguments(broker.consumer...)...) }
	billing.exec(doctest.Read(t, "examples/spring/billing/src/main/resources/schema.sql").Text)
	consumer := startConsumer()

	t.Log("a relay is killed after it has sent events, and before it has marked them")
	killRelay := shop.blockWrites("update", "order_outbox")
	// The server would otherwise complete the blocked update after the kill. Triggers run in the order of their names.
	shop.exec(`create function refuse() returns trigger language plpgsql as 'begin raise ''injected failure''; end';
		create trigger refuse before update on order_outbox for each row execute function refuse()`)
	shop.placeOrders(batch)
	killRelay(shop.outrider("run"))
	billing.await(1, "invoices")
	shop.exec("drop trigger refuse on order_outbox")
	shop.expect(0, published)
	relay := shop.outrider("run")
	shop.outrider("run")
	billing.await(batch, "invoices")

	t.Log("the consumer is killed between an inbox entry and its invoice")
	killConsumer := billing.blockWrites("insert", "invoices")
	shop.placeOrders(batch)
	killConsumer(consumer)

	t.Log("the broker refuses messages")
	broker.refuse(func() { shop.placeOrders(batch) })
	consumer = startConsumer()
	billing.await(3*batch, "invoices")

	t.Log("the consumer's database is read-only")
	billing.setReadOnly(shop, true)
	shop.placeOrders(batch)
	time.Sleep(20 * time.Second) // the length of the outage
	billing.expect(3*batch, "invoices")
	billing.setReadOnly(shop, false)
	billing.await(3*batch+1, "invoices")

	t.Log("a relay and the consumer are killed under load")
	shop.placeOrders(batch - 1)
	relay.kill()
	consumer.kill()
	startConsumer()
	shop.await(orders-1, published)

	// The last order follows all duplicates in the queue or partition.
	shop.placeOrders(1)
	billing.await(1, fmt.Sprint("invoices where order_id = ", orders))
	shop.await(orders, published)
	shop.expect(orders, "orders")
	billing.expect(orders, "invoices")
	billing.expect(orders, fmt.Sprintf("generate_series(1, %d) id where id in (select order_id from invoices)", orders))
}

// deployOrderTable uses the table, the mapping and the retry rules of the guide order-events.md.
func deployOrderTable(t *testing.T, destination string) *deployment {
	t.Helper()
	d := deploy(t, t.TempDir(), testdb.Postgres)
	d.exec(doctest.Read(t, "examples/adopted/orders/postgres.sql").Text)
	text, _, _ := strings.Cut(doctest.Read(t, "examples/adopted/orders/outrider.yaml").Text, "destinations:")
	text = strings.Replace(text, ":9477", ":0", 1)
	text += "destinations: [{name: orders, from: earliest, retry: {immediate: 3, base: 1s, cap: 5m, max_attempts: 10}, " + destination + "}]\n"
	d.must(os.WriteFile(d.config, []byte(text), 0o600))
	d.migrate()
	return d
}

// placeOrders writes each order with its event in one transaction.
func (d *deployment) placeOrders(n int) {
	for range n {
		d.exec(`with placed as (insert into orders (customer, total) values ('acme', 12.50) returning id, total)
			insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status)
			select gen_random_uuid(), 'order', id, 'OrderPlaced', json_build_object('orderId', id, 'total', total), 'PENDING' from placed`)
	}
}

// setReadOnly changes only this database, through a connection to another one. Like a failover, it ends the sessions.
func (d *deployment) setReadOnly(other *deployment, readOnly bool) {
	name := testdb.DatabaseName(d, d.dsn)
	d.db.SetMaxIdleConns(0)
	other.exec(fmt.Sprintf("alter database %q set default_transaction_read_only = %t", name, readOnly))
	other.exec("select pg_terminate_backend(pid) from pg_stat_activity where datname = '" + name + "'")
}
