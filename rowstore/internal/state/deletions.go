package state

import (
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// deletionsKept is how long a count of deletions lasts after it has last grown.
const deletionsKept = 7 * 24 * time.Hour

// DeletionCount is the number of FAILED rows that something other than Outrider has deleted. It
// identifies none of them, because a deletion can be the erasure of personal data.
type DeletionCount struct {
	Rows        int64
	First, Last int64 // when a deletion was noticed, in microseconds since 1970
}

// Deletions keeps the table's DeletionCount. It is one row of {exceptions} under a source of its own,
// because every relay and worker can write that table.
type Deletions struct{ counts *recordTable[DeletionCount] }

// add increases the count, or starts a new one if it has expired.
func (d Deletions) add(t *Tx, rows int) error {
	if rows == 0 {
		return nil
	}
	if err := d.counts.put(t, []DeletionCount{{}}, `live`); err != nil { // an existing count stays unchanged
		return err
	}
	// columnLastDeletion comes last, because on MySQL an assignment sees the values that earlier ones have written.
	return d.counts.Update(t, []mapping.SortKey{deletionsKey},
		columnDeletions+` = case when `+d.unexpired()+` then `+columnDeletions+` else 0 end + ?, `+
			columnFirstDeletion+` = case when `+d.unexpired()+` then `+columnFirstDeletion+` else `+t.Now()+` end, `+
			columnLastDeletion+` = `+t.Now(), rows)
}

// Columns returns a select list for the fields of DeletionCount, which are 0 if it has expired.
func (d Deletions) Columns() string {
	field := func(column string) string {
		return `coalesce((select ` + column + ` from {exceptions} deletions
			where deletions.source = ` + d.counts.m.Literal(d.counts.source) + ` and ` + d.unexpired() + `), 0)`
	}
	return field(columnDeletions) + `, ` + field(columnFirstDeletion) + `, ` + field(columnLastDeletion)
}

func (d Deletions) unexpired() string {
	return columnLastDeletion + ` > ` + d.counts.m.Now() + ` - ` + strconv.FormatInt(deletionsKept.Microseconds(), 10)
}
