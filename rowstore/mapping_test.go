package rowstore_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

// A mapping drawn at random, over a table that has every column that any could name: all
// events arrive, once and in order, and no column that the mapping does not name is written.
//
// OUTRIDER_MAPPINGS is how many are drawn, each with its number as seed.
func TestMappings(t *testing.T) {
	n := 12
	if more, err := strconv.Atoi(os.Getenv("OUTRIDER_MAPPINGS")); err == nil {
		n = more
	}
	for seed := range n {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			drawMapping(rand.New(rand.NewPCG(7, uint64(seed)))).try(t)
		})
	}
}

// mapping is one with the table that it is of.
type mapping struct {
	rnd     *rand.Rand
	table   rowstore.Table
	types   map[string]string // of columns
	pending string            // the status of a new row, as a literal
	done    string            // the condition that a row is published; "": it cannot be seen there
}

func drawMapping(rnd *rand.Rand) *mapping {
	pick := func(names ...string) string { return names[rnd.IntN(len(names))] }
	maybe := func(name string) string { return pick(name, "") }
	m := &mapping{rnd: rnd, types: map[string]string{
		"uid": "text", "kind": "text", "of": "text", "type": "text", "key": "text", "body": "blob", "media": "text", "headers": "text", "made": pick("text", "integer"), "sent": pick("text", "integer"),
		"tries": "integer", "why": "varchar(9)", "next": pick("text", "integer"), "by": "text", "since": pick("text", "integer"), "version": "integer", "mine": "text", "later": pick("text", "integer"), "blocked": pick("boolean", "text"), "tenant": "text",
	}}
	m.types["uid"] = pick("text", "text", "integer")
	m.table = rowstore.Table{
		Name: "theirs", ID: "id", Order: []string{"seq"}, EventID: maybe("uid"), AggregateType: pick("kind", "=order", ""), AggregateID: "of", Type: pick("type", "=Placed"), Key: maybe("key"),
		Payload: "body", ContentType: maybe("media"), Headers: maybe("headers"), CreatedAt: maybe("made"), PublishedAt: maybe("sent"),
		Zone: pick("UTC", "+09:00", "-03:30"), Unit: pick("s", "ms", "us"), Attempts: maybe("tries"), Error: maybe("why"), NextAttempt: maybe("next"), Version: maybe("version"), AvailableAt: maybe("later"),
	}
	if rnd.IntN(3) == 0 {
		m.table.Except = []string{"blocked"}
	}
	if rnd.IntN(3) == 0 {
		m.table.HeaderColumns = []string{"by=tenant"}
	}
	if rnd.IntN(6) == 0 {
		m.table.Unordered, m.table.Key, m.table.Order = true, "", nil
	}
	m.types["id"], m.types["seq"] = pick("text", "blob", "integer"), "integer"
	m.drawStatus(pick)
	if s := m.table.Status; s != nil && s.Publishing != "" {
		m.table.ClaimedBy, m.table.ClaimedAt, m.table.AttemptsCount = maybe("by"), maybe("since"), pick("claims", "failures")
	}
	switch {
	case rnd.IntN(5) == 0:
		m.table.Delivered = "delete"
	case m.table.Status != nil:
		m.done = `state = ` + m.word(m.table.Status.Published)
	case m.table.PublishedAt != "":
		m.done = `sent is not null`
	}
	return m
}

// drawStatus gives the table a status of texts, numbers or truths, or none.
func (m *mapping) drawStatus(pick func(...string) string) {
	m.types["state"], m.pending = "text", `'mine'`
	switch m.rnd.IntN(5) {
	case 0:
		return
	case 1:
		m.types["state"] = "boolean"
		m.table.Status = &rowstore.Status{Column: "state", Pending: "false", Published: "true"}
	case 2:
		m.types["state"] = "integer"
		m.table.Status = &rowstore.Status{Column: "state", Pending: pick("0", "NULL"), Publishing: pick("1", ""), Published: "2", Failed: pick("3", "")}
	default:
		m.table.Status = &rowstore.Status{Column: "state", Pending: pick("it's new", "NULL"), Publishing: pick("OUT", ""), Published: "DONE", Failed: pick("DEAD", "")}
	}
	m.pending = m.word(m.table.Status.Pending)
}

func (m *mapping) word(w string) string {
	switch {
	case w == "NULL" || w == "true" || w == "false" || m.types["state"] == "integer":
		return w
	}
	return `'` + strings.ReplaceAll(w, `'`, `''`) + `'`
}

// named are the columns that the mapping has.
func (m *mapping) named() map[string]bool {
	t := m.table
	out := map[string]bool{"id": true, "seq": true, "state": t.Status != nil}
	for _, c := range []string{t.EventID, t.AggregateType, t.AggregateID, t.Type, t.Key, t.Payload, t.ContentType, t.Headers, t.CreatedAt, t.PublishedAt, t.Attempts, t.Error, t.NextAttempt, t.ClaimedBy, t.ClaimedAt, t.Version, t.AvailableAt} {
		out[c] = true
	}
	out["blocked"], out["tenant"] = t.Except != nil, t.HeaderColumns != nil
	return out
}

func (m *mapping) try(t *testing.T) {
	t.Helper()
	db := onSQLite(t)
	again := ""
	if m.types["id"] == "integer" {
		again = ` autoincrement`
	}
	ddl, columns := []string{`id ` + m.types["id"] + ` primary key` + again + ` not null`}, []string(nil)
	for _, name := range slices.Sorted(maps.Keys(m.types)) {
		if name != "id" {
			ddl, columns = append(ddl, `"`+name+`" `+m.types[name]), append(columns, name)
		}
	}
	db.exec(t, `create table theirs (`+strings.Join(ddl, ", ")+`)`)
	db.exec(t, `create index theirs_state on theirs (state, seq)`)
	named := m.named()
	// What is written to a column that the mapping does not name is noted.
	for _, name := range columns {
		if !named[name] {
			db.exec(t, `create trigger "no_`+name+`" after update of "`+name+`" on theirs begin select raise(abort, 'column `+name+` is not the relay''s'); end`)
		}
	}
	var mu sync.Mutex
	tries, want := map[string]int{}, map[string][]string{}
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, x sink.Message) sink.Result {
		mu.Lock()
		defer mu.Unlock()
		tries[string(x.Payload)]++
		if n, _ := strconv.Atoi(string(x.Payload)); n%9 == 0 && tries[string(x.Payload)] < 3 {
			return sink.Result{Status: sink.Retry, Class: sink.ClassRefused, Err: fmt.Errorf("not %d yet", n)}
		}
		return memsink.Deliver
	}})
	relays(t, db.open(t, m.table), sk, func(c *relay.Config) {
		c.MaxRecords = 1 + m.rnd.IntN(20)
		c.Destinations[0].Retry = relay.Retry{Immediate: -1, Base: time.Millisecond, Cap: 5 * time.Millisecond, MaxAttempts: -1}
	})
	n := 0
	for i := range 120 {
		key := fmt.Sprint("k", m.rnd.IntN(7))
		if !m.blocked(i) {
			n++
			want[key] = append(want[key], strconv.Itoa(i))
		}
		db.exec(t, m.insert(i, key, columns))
	}
	testkit.Eventually(t, func() error {
		if got := sk.Len(); got < n {
			return fmt.Errorf("%d of %d came: %+v of %v", got, n, m.table, m.types)
		}
		return nil
	})
	got := map[string][]string{}
	for _, x := range sk.Messages() {
		if m.table.HeaderColumns != nil && x.Headers["by"] != "acme" {
			t.Errorf("%v are the headers", x.Headers)
		}
		got[x.AggregateID] = append(got[x.AggregateID], string(x.Payload))
	}
	if m.table.Unordered {
		for key := range got {
			slices.SortFunc(got[key], func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
		}
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("came as %v\nwant %v\n%+v", got, want, m.table)
	}
	if m.table.Delivered == "delete" {
		db.until(t, "all are deleted", `select count(*) = `+strconv.Itoa(120-n)+` from theirs`)
	} else if m.done != "" {
		db.until(t, "all are published", `select count(*) = `+strconv.Itoa(n)+` from theirs where `+m.done)
	}
}

// blocked reports whether a row is kept from being sent.
func (m *mapping) blocked(i int) bool { return m.table.Except != nil && i%10 == 5 }

// insert is the statement of an application that writes what the relay reads, and something
// of its own to the rest.
func (m *mapping) insert(i int, key string, columns []string) string {
	id := outrider.NewID()
	ids := map[string]string{"integer": strconv.Itoa(i + 1), "text": `'` + id + `'`, "blob": `x'` + strings.ReplaceAll(id, "-", "") + `'`}
	values := []string{ids[m.types["id"]]}
	named := m.named()
	for _, c := range columns {
		v := map[string]string{"seq": strconv.Itoa(i), "uid": pickText(m.types["uid"] == "integer", strconv.Itoa(1000+i), `'`+outrider.NewID()+`'`), "of": `'` + key + `'`, "key": pickText(i%2 == 0, `null`, `'`+key+`'`), "body": `'` + strconv.Itoa(i) + `'`,
			"media": `'text/plain'`, "headers": `'{"a": "b"}'`, "state": m.pending, "version": strconv.Itoa(i), "kind": `'kind'`, "type": `'type'`, "tenant": `'acme'`,
			"blocked": pickText(m.blocked(i), `1`, pickText(m.types["blocked"] == "boolean", `0`, `null`))}[c]
		switch {
		case v != "":
		case named[c]:
			v = `null`
		default:
			v = `'mine'`
		}
		values = append(values, v)
	}
	return `insert into theirs (id, "` + strings.Join(columns, `", "`) + `") values (` + strings.Join(values, `, `) + `)`
}

func pickText(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}
