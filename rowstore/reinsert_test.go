package rowstore_test

import "testing"

// Row 1 is archived before the column of event IDs exists, and row 2 while it is NULL.
func TestReinsertKeepsDerivedIDs(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		table := keptTable()
		db.exec(t, `insert into kept (id, payload) values (1, 'x')`)
		archived := db.cleaner(t, table).run(afterWeek, 1)
		db.exec(t, `alter table kept add event_uuid varchar(36) default 'new'`)
		db.exec(t, `insert into kept (id, payload, event_uuid) values (2, 'x', null)`)
		table.EventID = "event_uuid"
		c := db.cleaner(t, table)
		archived = append(archived, c.run(afterWeek, 1)...)
		for destination := range archived[0].States {
			_, err := c.Reinsert(t.Context(), destination, archived, nil, nil)
			noError(t, err)
		}
		db.expectColumn(t, `select count(*) from kept where event_uuid is null`, "2")
	})
}
