package rowstore_test

import "testing"

func TestBlockingComparesInstants(t *testing.T) {
	for name, blocker := range map[string]string{"isolated": `'PENDING', 'x'`, "unmapped": `'RETRY', 0`} {
		for _, typ := range []string{"text", "datetime"} {
			t.Run(name+"/"+typ, func(t *testing.T) {
				db := onSQLite(t)
				db.exec(t, guardedDDL+`; alter table guarded add created_at `+typ)
				db.exec(t, `insert into guarded (id, k, created_at, status, attempts) values (1, 'a', '2026-01-05T12:00:00+02:00', `+blocker+`),
					(2, 'a', '2026-01-05T10:30:00Z', 'PENDING', 0), (3, 'a', '2026-01-05T14:00:00+05:00', 'PENDING', 0),
					(4, 'a', '2026-01-05 10:00:00.5', 'PENDING', 0)`)
				table := guarded(true)
				table.Order = []string{"created_at"}
				o := newLeaseOwner(t, db.open(t, table))
				o.Forget(o.claim())
				o.expectDelivery("3")
			})
		}
	}
}
