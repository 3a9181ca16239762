package drivers

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func TestPreviewFindsOvertakenEventsOnlyThroughAnIndex(t *testing.T) {
	onAdopted(t, []string{"sqlite", "postgres"}, allDatabases, func(a *adopted) {
		const insert = `insert into history (id, k, status, created_at) `
		a.exec(`create table history (id bigint primary key, k varchar(40) not null, status varchar(20) not null, created_at bigint)`)
		a.exec(`create table digits (n int)`)
		a.exec(`insert into digits values (0), (1), (2), (3), (4), (5), (6), (7), (8), (9), (10)`)
		a.exec(insert+`select n, 'other', 'PUBLISHED', %d + 1000 * n
			from (select 1 + a.n + 11 * b.n + 121 * c.n + 1331 * d.n as n from digits a, digits b, digits c, digits d) numbers`, time.Now().Add(-24*time.Hour).UnixMilli())
		a.exec(`update history set k = 'old' where id in (1, 2)`)
		a.exec(`update history set k = 'recent' where id in (14001, 14002, 14003)`)
		a.exec(`update history set status = 'FAILED' where id in (1, 14001, 14003)`)
		const byID = `name: history, aggregate_id: k, created_at: created_at, status: {failed: FAILED}`
		const byTime = byID + `, order: [created_at]`
		want := func(when, mapping string, all, recent store.Count) {
			a.Helper()
			a.open(mapping, oneDestination)
			p := a.preview(ops.VerbRedrive, "")
			a.want(when, []store.Count{p.Overtaken, a.preview(ops.VerbRedrive, "key:recent").Overtaken, p.Unblocks}, []store.Count{all, recent, {}})
			if all.Estimate {
				a.contains(when, p.Order, "not fully checked for overtaken events")
			}
		}
		unknown, one, atLeastOne := store.Count{Estimate: true}, store.Count{N: 1}, store.Count{N: 1, Estimate: true}
		want("without an index", byTime, unknown, unknown)
		want("in the order of the primary key", byID, atLeastOne, one)
		a.exec(`create index by_status on history (status, created_at, id)`)
		if a.config.Sources[0].Dialect() != outrider.SQLite { // its times can have several types
			want("with an index on the order", byTime, atLeastOne, one)
		}
		a.exec(`create index by_key on history (k)`)
		want("with an index on the key", byTime, store.Count{N: 2}, one)
	})
}
