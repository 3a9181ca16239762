package publishers

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const (
	externalized = "event_publication where listener_id like '%Externalizer%'"
	// versions identifies the row versions of the other listeners. Any update changes xmin.
	versions = "select string_agg(id || ':' || xmin, ',' order by id) from event_publication where listener_id like '%Warehouse%' and publication_date < $1"
)

func TestSpringModulith(t *testing.T) {
	t.Parallel()
	s := newShop(t, testdb.Postgres)
	old := s.deploy("modulith")
	s.serving.Store(old)
	stop := s.placeOrders()
	s.awaitMore(40, externalized+" and completion_date is not null")

	byType := func(placed, paid string) string {
		return fmt.Sprintf(`{sql: "case event_type when 'example.modulith.Events$OrderPlaced' then %s when 'example.modulith.Events$OrderPaid' then %s end"}`, placed, paid)
	}
	m := s.adopt("event_publication", settings{
		"table.topic": byType("'"+s.prefix+".placed'", "'"+s.prefix+".paid'"),
		"table.key":   byType("serialized_event::json ->> 'customer'", "'order-' || (serialized_event::json ->> 'order')"),
	})
	m.verify()
	m.with(settings{"table.key": "id"}).verify("key table.key")
	m.with(settings{"table.payload": `{sql: "(serialized_event::jsonb - 'order')::text"}`}).verify("body table.payload")
	m.with(settings{"to": s.prefix + ".placed"}).verify("target to")
	m.with(settings{"table.where": `"listener_id like '%Externalizer%' and event_type like '%Placed'"`}).verify("not-selected table.where")
	const shipped = "listener_id like '%Warehouse.ship%' and (serialized_event::json ->> 'order')::int % 5 <> 0"
	m.with(settings{"table.where": `"listener_id like '%Externalizer%' or ` + shipped + `"`}).verify("missing table.where")

	// The steps of docs/reference/libraries.md. The old version dies with requests in flight.
	m.migrate()
	fallback := m.run()
	switched := s.deploy("modulith-relay")
	old.kill()
	s.serving.Store(switched)
	s.awaitMore(20, externalized+" and completion_date is null")
	fallback.kill()

	var switchedAt, before, after string
	s.must(s.db.QueryRow("select min(publication_date)::text from " + externalized + " and completion_date is null").Scan(&switchedAt))
	s.must(s.db.QueryRow(versions, switchedAt).Scan(&before))
	m.with(settings{"table.min_age": "2s"}).run()
	s.awaitMore(300, externalized+" and completion_date is not null")
	stop()
	testkit.Until(s, "the relay has sent everything", func() bool { return s.count(externalized+" and completion_date is null") == 0 })

	s.expectEverything(modulithMessages(s), false) // the externalizer sends from several threads
	s.must(s.db.QueryRow(versions, switchedAt).Scan(&after))
	failing := "event_publication where listener_id like '%Warehouse.ship%' and (serialized_event::json ->> 'order')::int % 5 = 0"
	if before != after || s.count(failing) == 0 || s.count(failing+" and (completion_date is not null or status = 'COMPLETED')") > 0 {
		t.Error("the rows of other listeners were changed")
	}
}

func modulithMessages(s *shop) map[event]message {
	s.Helper()
	rows, err := s.db.Query("select event_type, serialized_event from " + externalized)
	s.must(err)
	defer rows.Close()
	want := map[event]message{}
	for rows.Next() {
		var class, body string
		s.must(rows.Scan(&class, &body))
		var order struct {
			Order    int64
			Customer string
		}
		s.must(json.Unmarshal([]byte(body), &order))
		topic, key := s.prefix+".placed", order.Customer
		if strings.HasSuffix(class, "OrderPaid") {
			topic, key = s.prefix+".paid", fmt.Sprint("order-", order.Order)
		}
		want[event{topic, order.Order}] = message{key, body, map[string]string{"__TypeId__": class}}
	}
	s.must(rows.Err())
	return want
}

func TestDocumentedExternalizerIsTheTestedOne(t *testing.T) {
	t.Parallel()
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(string(text)), " ")
	}
	_, section, _ := strings.Cut(read("../../docs/reference/libraries.md"), "## Spring Modulith")
	_, code, _ := strings.Cut(section, "```java ")
	code, _, _ = strings.Cut(code, " ```")
	if code == "" || !strings.Contains(read("modulith/src/main/java/example/modulith/RelayConfiguration.java"), code) {
		t.Errorf("RelayConfiguration.java lacks the documented bean: %s", code)
	}
}
