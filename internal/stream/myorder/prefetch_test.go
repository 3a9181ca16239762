package myorder_test

import (
	"database/sql"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// prefetchedIDs is a Prefetch that keeps the IDs of the rows that its poll has sequenced.
type prefetchedIDs struct{ scanned, sequenced []int64 }

func (*prefetchedIDs) Columns() (string, []any) {
	return `e.id, cast(unix_timestamp(e.created_at) * ? as signed)`, []any{1_000_000}
}

func (p *prefetchedIDs) Scan(rows *sql.Rows, first []any) (id, createdAt int64, err error) {
	err = rows.Scan(slices.Concat(first, []any{&id, &createdAt})...)
	p.scanned = append(p.scanned, id)
	return id, createdAt, err
}

func (p *prefetchedIDs) Sequenced(after, upTo int64) {
	p.sequenced = slices.DeleteFunc(p.scanned, func(id int64) bool { return id<<myorder.Shift <= after || id<<myorder.Shift > upTo })
}

func TestPrefetchReceivesOnlyEventsWithCommittedPositions(t *testing.T) {
	testkit.Timed(t, "exact round trips, to which the liveness probe adds after two seconds of silence")
	eachServer(t, func(t *testing.T, o *outbox) {
		proxy := o.proxied()
		first := o.exec(insertOne)
		o.wantNext(first)
		expect := func(what string, trips int, want ...int64) {
			t.Helper()
			var p prefetchedIDs
			before := proxy.RoundTrips()
			_, err := o.seq.PollWith(t.Context(), &p)
			o.must(err)
			if n := proxy.RoundTrips() - before; n != trips || !slices.Equal(p.sequenced, want) {
				t.Errorf("%s: got %v in %d round trips, want %v in %d", what, p.sequenced, n, want, trips)
			}
		}
		expect("idle", 1)
		o.exec(insertOne, insertOne)
		expect("new rows", 2, first+1, first+2)

		o.exec(insertOne)
		slow, _ := o.begin()
		o.exec(insertOne)
		expect("a young hole", 2, first+3)
		expect("a new gap", 2, first+5)
		o.run(slow, "commit", insertOne)
		expect("a late row", 2)
		o.wantComplete()
	})
}
