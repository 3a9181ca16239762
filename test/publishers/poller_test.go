package publishers

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestJPAPoller(t *testing.T) {
	t.Parallel()
	const sent, waiting = "outbox_message where status = 'SENT'", "outbox_message where status <> 'SENT' and channel = 'KAFKA'"
	s := newShop(t, testdb.MySQL)
	old := s.deploy("poller")
	s.serving.Store(old)
	stop := s.placeOrders()
	s.awaitMore(60, sent)

	m := s.adopt("outbox_message", settings{"table.key": "customer_id", "table.header_columns": "", "table.payload": "payload", "table.on_delivery": ""}, "--to", "kafka://"+testdb.Kafka(t)+"/"+s.prefix+".placed",
		"--query", "select * from outbox_message where status = 'READY' and channel = 'KAFKA' order by id limit 100")
	m = m.corrected() // neither the table nor the query shows the second topic or the header
	m.verify()
	m.with(settings{"table.key": "order_id"}).verify("key table.key")
	m.with(settings{"table.payload": `{sql: "json_remove(payload, '$.via')"}`}).verify("body table.payload")
	m.with(settings{"to": s.prefix + ".paid"}).verify("target to")
	m.with(settings{"table.where": ""}).verify("passed-over table.where")

	// The old version dies with requests in flight, and possibly within a batch.
	m.migrate()
	switched := s.deploy("poller", "--poller.enabled=false")
	old.kill()
	s.serving.Store(switched)
	s.awaitMore(20, waiting)
	m.run()
	s.awaitMore(300, sent)
	stop()
	testkit.Until(s, "the relay has sent everything", func() bool { return s.count(waiting) == 0 })

	s.expectEverything(pollerMessages(s), true)
	if mail := "outbox_message where channel = 'EMAIL'"; s.count(mail) == 0 || s.count(mail+" and (status <> 'READY' or sent_at is not null)") > 0 {
		t.Error("the rows of the mail job were changed")
	}
	if n := s.count(sent + " and sent_at is null"); n > 0 {
		t.Errorf("%d rows have no sent_at", n)
	}
}

func pollerMessages(s *shop) map[event]message {
	s.Helper()
	rows, err := s.db.Query("select event_type, order_id, customer_id, payload from outbox_message where channel = 'KAFKA'")
	s.must(err)
	defer rows.Close()
	want := map[event]message{}
	for rows.Next() {
		var kind string
		var order int64
		var m message
		s.must(rows.Scan(&kind, &order, &m.key, &m.body))
		m.headers = map[string]string{"eventType": kind}
		want[event{s.prefix + "." + kind, order}] = m
	}
	s.must(rows.Err())
	return want
}
