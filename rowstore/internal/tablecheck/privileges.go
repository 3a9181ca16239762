// Package tablecheck finds conditions of a table that would make delivery lose, repeat or miss
// rows: missing privileges, row security, unmapped status values and payloads, and wrong time
// settings. It changes nothing.
package tablecheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// MayWrite checks that the relay can record a delivery, and a worker a failure. Otherwise it would send each event without end.
func MayWrite(ctx context.Context, o *state.Outbox) error {
	var statements []string
	if o.Delivered == mapping.ByDelete {
		statements = append(statements, `delete from `+o.Quoted)
	} else if len(o.Written()) > 0 {
		statements = append(statements, updateOfWritten(o, o.OnDelivery))
	}
	if len(o.OnFailure) > 0 {
		statements = append(statements, updateOfWritten(o, o.OnFailure))
	}
	for _, statement := range statements {
		if err := o.DB.Rows(ctx, nil, `explain `+statement+` where 1 = 0`); err != nil {
			err = fmt.Errorf("the relay cannot write to table %s: %w", o.Name, err)
			if strings.Contains(err.Error(), "denied") { // as opposed to a lock timeout
				err = outrider.WithHint(err, "grant SELECT and UPDATE on the table; delivered: delete also requires DELETE")
			}
			return err
		}
	}
	return nil
}

// updateOfWritten returns an UPDATE of all written columns, in which only the further columns get new values.
func updateOfWritten(o *state.Outbox, further []mapping.Assignment) string {
	var set []string
	for _, w := range o.Written() {
		value := o.Quote(w.Column)
		if i := slices.IndexFunc(further, func(a mapping.Assignment) bool { return a.Column == w.Column }); i >= 0 {
			value = further[i].Value // it must have a type that the column accepts
		}
		set = append(set, o.Quote(w.Column)+` = `+value)
	}
	return `update ` + o.Quoted + ` set ` + strings.Join(set, `, `)
}
