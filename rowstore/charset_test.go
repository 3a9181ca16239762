package rowstore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestMissingCharactersAreReplaced(t *testing.T) {
	t.Parallel()
	const text = "a€é한😀"
	onKinds(t, []string{"MySQL", "MariaDB"}, func(t *testing.T, db *database) {
		for charset, want := range map[string]string{"ascii": "a????", "latin1": "a€é??", "euckr": "a€?한?", "utf8mb3": "a€é한?", "utf16": text} {
			table := guarded(true)
			table.Error = "error"
			create := func(prefix string) {
				table.Name = prefix + charset
				db.exec(t, `create table `+table.Name+` (id int primary key, k varchar(20), status varchar(20) not null default 'PENDING', attempts int not null default 0,
					claimed_at bigint, done_at bigint, error varchar(50) charset `+charset+`, result text charset `+charset+`)`)
				db.exec(t, `insert into `+table.Name+` (id) values (1), (2)`)
			}
			failure := store.Outcome{State: store.Failed, Attempts: 1, Class: "other", Message: text}

			create("events_")
			o := newLeaseOwner(t, db.open(t, table))
			noError(t, o.Commit(t.Context(), o.settlement(o.start(), failure, store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid", Message: text})))
			db.expectColumn(t, `select error from `+table.Name+` where id = 1`, "other: "+want)

			create("tasks_")
			table.Result = "result"
			q := db.tasks(t, table, time.Hour)
			noError(t, q.End(t.Context(), take(t, q), failure))
			noError(t, q.End(t.Context(), take(t, q), store.Outcome{State: store.Published, Attempts: 1, Message: text}))
			db.expectColumn(t, `select concat(max(error), max(result)) from `+table.Name, "other: "+want+want)
		}
	}, "MariaDB")
}
