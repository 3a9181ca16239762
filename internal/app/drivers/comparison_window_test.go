package drivers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
)

func TestComparisonCountsUnexplainedMessages(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{"", ".copy"})
	rows := orderRows(p.name)
	prompt, lagging := openComparison(t, p.destination("")), openComparison(t, p.destination(""))
	comparisons := map[*messages.Comparison]int{prompt: 6, lagging: 2}
	withBody := func(body string) func(messages.Row, *kgo.Record) {
		return func(_ messages.Row, k *kgo.Record) { k.Value = []byte(body) }
	}
	p.send(rows, withBody("before the window"))
	for c := range comparisons {
		if err := c.BeginWindow(t.Context(), c == lagging); err != nil {
			t.Fatal(err)
		}
	}
	p.send(rows[:4], withBody("surplus of an older row"))
	p.send(append(rows[:8:8], rows[:8]...), nil)
	p.send(rows[:2], withBody("surplus"))
	p.send(rows[:3], func(_ messages.Row, k *kgo.Record) { k.Topic += ".copy" })
	for c := range comparisons {
		if err := c.EndWindow(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	p.send(rows[8:], nil)
	p.send(rows, withBody("after the window"))

	for c, want := range comparisons {
		r := expectDifferences(t, c, p.name, rows)
		if r.Unexplained.Messages != want || !strings.HasPrefix(r.Unexplained.Excerpt, "surplus") || r.Copies.Messages != 3 || r.Ambiguous != 0 {
			t.Errorf("want %d unexplained messages and 3 copies, got %+v", want, r)
		}
	}
}

func TestComparisonPairsOnlyRelatedMessages(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{"", ".unrelated"})
	comparison, rows := openComparison(t, p.destination("")), orderRows(p.name)
	p.send(rows[:8], nil)
	p.send(rows[8:9], func(_ messages.Row, k *kgo.Record) { k.Value = fmt.Appendf(nil, `{"v":true,%s`, k.Value[1:]) })
	p.send(rows[9:10], func(_ messages.Row, k *kgo.Record) {
		k.Value = []byte(strings.Replace(string(k.Value), `"n":9`, `"n":99`, 1))
	})
	p.send(rows[10:], func(_ messages.Row, k *kgo.Record) { k.Topic += ".unrelated" })
	for i := 10; i < len(rows); i++ {
		rows[i].Optional, rows[i].Unfinished = true, true
	}
	expectDifferences(t, comparison, p.name, rows, "missing 1 table.where", "body 1 table.payload")
}

func TestComparisonOfIdenticalBodiesAndAbsentKeys(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""})
	comparison, rows := openComparison(t, p.destination("")), orderRows(p.name)
	for i := range rows[:4] {
		rows[i].Record.Payload = []byte("{}")
	}
	delete(rows[11].Columns, "order_id")
	p.send(rows, func(r messages.Row, k *kgo.Record) {
		if r.Columns["order_id"] == "" {
			k.Key = nil
		}
	})
	if r := expectDifferences(t, comparison, p.name, rows, `key 1 table.key {sql: "coalesce(order_id::text, '')"}`); r.Ambiguous != 4 {
		t.Errorf("got %+v", r)
	}
}
