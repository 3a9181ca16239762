package storetest

import (
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// rowsOf are the rows of events.
func (b *bench) rowsOf(e ...outrider.Event) []string {
	b.t.Helper()
	in := b.inspector()
	rows := []string{}
	for _, x := range e {
		d, err := in.Show(b.ctx, x.ID)
		if err != nil || len(d) != 1 {
			b.t.Fatalf("show %s: %+v, %v", x.ID, d, err)
		}
		rows = append(rows, d[0].Record.Row)
	}
	return rows
}

// Of several rows those that have failed begin anew: heads of their keys, one
// whose key has gone on, and one without a key. Those that wait, are behind or
// have arrived stay as they are, and who comes second finds nothing.
func testRetryRows(b *bench) {
	op := b.operator()
	m := b.owner()
	e := events("a", "a", "b", "free", "", "wait", "done")
	b.put(e...)
	c := m.hand()
	b.ledger.GivenUp(mainDest, e[3].ID, e[4].ID)
	m.deliver(c, 6)
	m.settle(c, failed(4, false), pending, failed(4, false), failed(4, true), failed(4, true), waiting(2, forever), published)
	m.idle()
	rows := append(b.rowsOf(e...), "999999999", "nothing", "")
	retry := func(want int, rows []string) {
		b.t.Helper()
		b.operate("retry", func() (int, error) { return op.Retry(b.ctx, store.Target{Rows: rows}) }, want)
	}
	retry(0, rows[7:])
	retry(0, []string{})
	m.idle()
	retry(4, rows)
	retry(0, rows)
	b.ledger.Retried(mainDest, e[3].ID)
	b.ledger.Retried(mainDest, e[4].ID)
	got := m.drain(5, nil)
	for _, r := range got {
		if r.Attempts != 0 || r.Starts != 0 || r.Waited != 0 {
			b.t.Errorf("retried with %d attempts, %d starts, waited %v", r.Attempts, r.Starts, r.Waited)
		}
	}
	m.idle()
	for _, x := range b.standing(e[5].ID) {
		if x.State != store.Waiting || x.Attempts != 2 {
			b.t.Errorf("the one that waits is %+v", x)
		}
	}
	for name, t := range map[string]store.Target{
		"nothing": {}, "an id and rows": {ID: e[0].ID, Rows: rows}, "a key and rows": {Key: "a", Rows: rows},
		"too many": {Rows: make([]string, store.MaxRows+1)},
	} {
		if n, err := op.Retry(b.ctx, t); n != 0 || err == nil {
			b.t.Errorf("retry of %s: %d, %v", name, n, err)
		}
		if n, err := op.Skip(b.ctx, t); n != 0 || err == nil {
			b.t.Errorf("skip of %s: %d, %v", name, n, err)
		}
	}
	b.operate("skip", func() (int, error) { return op.Skip(b.ctx, store.Target{ID: e[5].ID}) }, 1)
	b.ledger.GivenUp(mainDest, e[5].ID)
	m.idle()
}

// Of several rows those that have failed are discarded, and their keys go on.
func testSkipRows(b *bench) {
	op := b.operator()
	m := b.owner()
	var e []outrider.Event
	outcomes := []store.Outcome{}
	for i := range 20 {
		e = append(e, events(fmt.Sprint("k", i), fmt.Sprint("k", i))...)
		outcomes = append(outcomes, failed(4, false), pending)
	}
	e = append(e, events("wait")...)
	b.put(e...)
	m.settle(m.hand(), append(outcomes, waiting(2, forever))...)
	m.idle()
	rows := b.rowsOf(e...)
	b.operate("skip", func() (int, error) { return op.Skip(b.ctx, store.Target{Rows: rows}) }, 20)
	b.operate("second skip", func() (int, error) { return op.Skip(b.ctx, store.Target{Rows: rows}) }, 0)
	for i := 0; i < 40; i += 2 {
		b.ledger.GivenUp(mainDest, e[i].ID)
	}
	m.drain(20, nil)
	m.idle()
	b.operate("skip by id", func() (int, error) { return op.Skip(b.ctx, store.Target{ID: e[40].ID}) }, 1)
	b.ledger.GivenUp(mainDest, e[40].ID)
	m.idle()
}

// Many keys go on at once, a few of which have successors: nobody has to ask for
// those again and again.
func testSkipMany(b *bench) {
	op := b.operator()
	m := b.owner()
	const keys = 300
	m.params.MaxRecords = keys
	var e []outrider.Event
	for i := range keys {
		e = append(e, event(fmt.Sprint("k", i)))
	}
	b.put(e...)
	m.settle(m.hand(), failed(4, false))
	var later []outrider.Event
	for i := 0; i < keys; i += keys / 5 {
		later = append(later, event(fmt.Sprint("k", i)))
	}
	b.put(later...)
	m.idle()
	b.operate("skip", func() (int, error) { return op.Skip(b.ctx, store.Target{Rows: b.rowsOf(e...)}) }, keys)
	for i := range e {
		b.ledger.GivenUp(mainDest, e[i].ID)
	}
	if n := len(m.follow()); n != len(later) {
		b.t.Errorf("%d of %d successors came while claims said that there was more", n, len(later))
	}
}

// With a destination named, the rows are meant as they stand with that one.
func testRowsOfADestination(b *bench) {
	if !b.caps.FanOut {
		b.t.Skip("no FanOut")
	}
	op := b.operator()
	one := b.to(mainDest, both(true)...)
	two := b.to("second", both(true)...)
	e := events("a", "b")
	b.put(e...)
	for _, m := range []*member{one, two} {
		m.settle(m.hand(), failed(4, false), failed(4, false))
	}
	t := store.Target{Rows: b.rowsOf(e...), Destination: "second"}
	b.operate("retry", func() (int, error) { return op.Retry(b.ctx, t) }, 2)
	two.drain(2, nil)
	one.idle()
	t.Destination = ""
	b.operate("retry with each", func() (int, error) { return op.Retry(b.ctx, t) }, 2)
	one.drain(2, nil)
	one.idle()
	two.idle()
}
