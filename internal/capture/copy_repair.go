package capture

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/capture/header"
)

// Recopy replaces the content of copies on which the mapping has failed with that of their rows, and returns
// their number. Unless write is true, it only counts. A copy keeps its position among the events of its key,
// so it is omitted if its key would change, or an event ID that is not derived from the row.
func (p *Plan) Recopy(ctx context.Context, copies []int64, write bool) (n int64, err error) {
	if len(copies) == 0 {
		return 0, nil
	}
	var ids []string
	for _, id := range copies {
		ids = append(ids, strconv.FormatInt(id, 10))
	}
	err = p.DB.unlimited(ctx, func(tx *sql.Tx) (err error) {
		n, err = copyPlan{p}.copyAdoptedRows(ctx, tx, Backfill{replace: strings.Join(ids, ", ")}, write)
		return err
	})
	return n, err
}

// replaceable is the condition that Recopy replaces the event named copied with the current row.
func (s copySQL) replaceable(rows Backfill) string {
	value := func(column string) string {
		return s.valueList()[slices.Index(strings.Split(EventColumns, ", "), column)]
	}
	text := func(expression string) string { return s.db.apply(expression, `(@)::text`, `cast(@ as binary)`) }
	ids := s.eventID()
	if s.Stamped {
		ids += ", " + s.provisionalID()
	}
	return fmt.Sprintf(`copied.id in (%s) and copied.event_id in (%s) and %s = %s and position('"%[5]s"' in %[6]s) > 0 and position('"%[5]s"' in %[7]s) = 0`,
		rows.replace, ids, text("copied.event_key"), text(value("event_key")), header.Error, text("copied.headers"), text(value("headers")))
}
