package storetest

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// A preview shows each committed event once, with what a match needs, and takes nothing from the claims.
func testPreview(b *bench) {
	const limit = 3
	m := b.owner()
	previewer, ok := m.s.(store.StreamSession)
	if !ok {
		b.t.Skip("not a StreamSession")
	}
	preview := func() store.Preview {
		p, err := previewer.Preview(b.ctx, limit)
		if err != nil {
			b.t.Fatal(err)
		}
		return p
	}
	expect := func(want ...outrider.Event) {
		p := preview()
		if !p.Complete || len(p.Events) != len(want) || p.Bytes < len(want) {
			b.t.Fatalf("the preview is %+v, want %d events", p, len(want))
		}
		for _, e := range want {
			shows := func(r outrider.Record) bool {
				return r.ID == e.ID && r.Type == e.Type && r.Key == e.Key && r.Headers["region"] == e.Headers["region"]
			}
			if !slices.ContainsFunc(p.Events, shows) {
				b.t.Errorf("the preview %+v lacks %+v", p.Events, e)
			}
		}
	}
	if preview().Complete {
		b.t.Error("the first preview is complete")
	}
	expect()

	few := events("a", "", "b")
	few[0].Headers = map[string]string{"region": "north"}
	b.put(few...)
	expect(few...)
	expect()
	m.drain(len(few), nil)

	b.put(spread(3*limit, 2)...)
	if preview().Complete {
		b.t.Error("a preview above its limit is complete")
	}
	expect()
	m.drain(3*limit, nil)

	if b.harness.OneWriter {
		return
	}
	late, prompt := event("c"), event("d")
	slow := b.begin()
	slow.add(late)
	b.put(prompt)
	m.drain(1, nil)
	expect(prompt)
	slow.commit()
	expect(late)
	m.drain(1, nil)
}
