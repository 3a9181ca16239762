package storetest

import (
	"github.com/outrider-dev/outrider/store"
)

// After a rebase, with several destinations, what one of them had done comes again in what the
// lease reads, and is passed over.
var rebaseTests = []test{
	{"Exception", testRebasedException},
	{"BehindHead", testRebasedBehindHead},
}

func (b *bench) rebaser() store.Rebaser {
	rb, ok := b.Store.(store.Rebaser)
	if !ok {
		b.t.Skip("not a Rebaser")
	}
	return rb
}

// rebased has the member leave, and is who comes after a rebase.
func (m *member) rebased(rb store.Rebaser) *member {
	m.t.Helper()
	if err := m.s.Leave(m.b.ctx); err != nil {
		m.t.Fatal(err)
	}
	m.b.until("the outbox is rebased", func() bool { _, err := rb.Rebase(m.b.ctx, false); return err == nil })
	return m.b.to(mainDest, both(true)...)
}

// An event was to be tried again when the outbox was rebased, and another destination had not
// read it: once it got through, it is done for whoever has the lease next, too.
func testRebasedException(b *bench) {
	rb := b.rebaser()
	m := b.to(mainDest, both(true)...)
	b.put(event("a"), event("b"))
	c := m.hand()
	m.deliver(c, 1)
	m.settle(c, waiting(1, 0), published)
	m = m.rebased(rb)
	d := m.nextDue()
	m.start(d)
	m.finish(d)
	if _, err := m.s.Release(b.ctx, m.lease, 0); err != nil {
		b.t.Fatal(err)
	}
	m = b.to(mainDest, both(true)...)
	m.idle()
}

// An event was done before a rebase, and is behind one of its key that committed late and has
// to be tried again: it stays done.
func testRebasedBehindHead(b *bench) {
	rb := b.rebaser()
	m := b.to(mainDest, both(true)...)
	late := b.begin()
	late.add(event("a"))
	b.put(event("a"))
	m.drain(1, nil)
	late.commit()
	m = m.rebased(rb)
	c := m.hand()
	if len(c.Records) != 1 {
		b.t.Fatalf("%d records", len(c.Records))
	}
	m.settle(c, waiting(1, 0))
	m.drain(1, nil)
	m.idle()
}
