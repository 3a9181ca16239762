package compat

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Release 0.6.0 marks events as published that a full queue has refused. The replay of the upgrade guide delivers them.
func TestReplayRecoversWhatRabbitMQRefused(t *testing.T) {
	t.Parallel()
	const events = 300
	url, queue := testdb.RabbitMQ(t), "outrider-test-"+rand.Text()
	d := newDeployment(t, "Postgres")
	conn, err := amqp.Dial(url)
	d.check(err)
	defer conn.Close()
	ch, err := conn.Channel()
	d.check(err)
	declare := func(args amqp.Table) {
		_, err := ch.QueueDeclare(queue, true, false, false, false, args)
		d.check(err)
	}
	remove := func() int {
		held, err := ch.QueueDelete(queue, false, false, false)
		d.check(err)
		return held
	}
	defer remove()

	sources, _, _ := strings.Cut(bothTables, "  - {name: adopted")
	broker, err := amqp.ParseURI(url)
	d.check(err)
	d.configure(sources + fmt.Sprintf("  - {name: orders, source: adopted, to: /%s, from: earliest, rabbitmq: {urls: ['amqp://%s:%d/'], user: %q, password: %q}}\n",
		queue, broker.Host, broker.Port, broker.Username, broker.Password))
	d.migrate(sixthRelease, "ops")
	d.exec(fmt.Sprintf(`insert into shop_outbox select n, n, 'OrderPlaced', n, 'NEW', 0 from generate_series(1, %d) n`, events))
	declare(amqp.Table{"x-max-length": int32(10), "x-overflow": "reject-publish"})
	stop := d.startRelay(sixthRelease)
	testkit.Until(t, "the queue is full", func() bool {
		q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		d.check(err)
		return q.Messages == 10
	})
	d.check(stop(syscall.SIGTERM))
	// The loss depends on the broker's timing. Replacing the queue makes sure that published events are missing.
	t.Logf("%d events are published, and the queue holds %d", d.count("select 1 from shop_outbox where status = 'SENT'"), remove())
	declare(nil)

	d.startRelay(current)
	d.awaitCount(events, "select 1 from shop_outbox where status = 'SENT'")
	d.runGuide("replay-rabbitmq")

	received := map[string]bool{}
	testkit.Until(t, "every event has arrived", func() bool {
		for {
			m, ok, err := ch.Get(queue, true)
			d.check(err)
			if !ok {
				return len(received) == events
			}
			received[string(m.Body)] = true
		}
	})
}

// runGuide runs a block of the upgrade guide on the adopted table. TOKEN stands for the token of the previous command.
func (d *deployment) runGuide(id string) {
	d.t.Helper()
	token := ""
	for _, block := range doctest.Read(d.t, "CHANGELOG.md").Blocks("sh") {
		if block.ID != id {
			continue
		}
		for line := range strings.Lines(block.Code) {
			args := strings.Fields(strings.NewReplacer("-c outrider.yaml", "", "TOKEN", token).Replace(line))
			token = regexp.MustCompile(`op-\w+`).FindString(d.operate(current, "adopted", args[1:]...))
		}
	}
}
