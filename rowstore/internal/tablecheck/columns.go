package tablecheck

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
)

// CheckColumns returns an error if the table has changed so that the mapping no longer fits it.
// While messages would be sent in the wrong form, Latest returns that error too, which stops all claims.
func (s *Survey) CheckColumns(ctx context.Context) error {
	o := s.o
	if o.Builtin {
		return nil
	}
	changes, err := o.Recheck(ctx, o.DB.DB)
	switch {
	case err != nil:
		return err
	case changes.Mismatch != nil:
		err = outrider.WithHint(fmt.Errorf("the mapping no longer fits table %s: %w", o.Name, changes.Mismatch), "undo the change to the table, or correct the mapping and restart")
	case len(changes.Retyped) > 0:
		err = outrider.WithHint(fmt.Errorf("the mapping no longer fits table %s: %s", o.Name, strings.Join(changes.Retyped, ", ")), "restart, so that the new types are used")
	}
	if changes.Misread {
		s.misread.Store(&err)
	} else {
		s.misread.Store(nil)
	}
	return err
}
