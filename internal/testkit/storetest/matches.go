package storetest

import (
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// Renew reports the match of each other relay, from that relay's first renewal until it leaves.
func testMatches(b *bench) {
	one := b.owner()
	expect := func(m *member, want ...store.RelayMatch) {
		b.t.Helper()
		r, err := m.s.Renew(b.ctx, nil)
		if err != nil || !slices.Equal(r.Matches, want) {
			b.t.Fatalf("got the matches %+v and the error %v, want %+v", r.Matches, err, want)
		}
	}
	for _, text := range []string{"", `type:Placed header.name:"it's \"é\" {x} ?"`} {
		two := b.joinAs(terms{dests: []store.Destination{{Name: mainDest, Match: &text}}})
		expect(two)
		expect(one, store.RelayMatch{Destination: mainDest, Match: text, Serving: true})
		if err := two.s.Leave(b.ctx); err != nil {
			b.t.Fatal(err)
		}
		expect(one)
	}
}
