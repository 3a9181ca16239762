package sqldb

import (
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Errors classifies the errors of a driver. rowstore.Errors documents the methods.
type Errors interface {
	Answered(error) bool
	InTheWay(error) bool
	Explain(error) error
}

// plainErrors classifies nothing.
type plainErrors struct{}

func (plainErrors) Answered(error) bool     { return false }
func (plainErrors) InTheWay(error) bool     { return false }
func (plainErrors) Explain(err error) error { return err }

// Explain adds the driver's hint to an error that has none. err may be nil.
func (d *DB) Explain(err error) error {
	if err == nil || outrider.Hint(err) != "" {
		return err
	}
	if d.Adopted != "" && showsChange(err, d.Adopted) { // the driver would advise a migration
		return outrider.WithHint(d.errs.Explain(err), "table "+d.Adopted+" has probably changed: undo the change, or correct the mapping and restart; to compare them, run: outrider doctor")
	}
	return d.errs.Explain(err)
}

// showsChange reports whether err is about an unknown column, a column of another type, or a missing table of that name.
func showsChange(err error, table string) bool {
	const mysqlUnknownColumn = 1054
	_, name := SplitName(table)
	state, text := SQLState(err), err.Error()
	missing := regexp.MustCompile(`(relation "|Table '|no such table: )([^ ]+\.)?` + regexp.QuoteMeta(name) + `(" does not exist|' doesn't exist| |$)`)
	return state == "42703" || state == "42883" || IsMySQLError(err, mysqlUnknownColumn) || strings.Contains(text, "no such column") || missing.MatchString(text)
}

// IsServerError reports whether err is a response of the server, as opposed to a connection failure.
func (d *DB) IsServerError(err error) bool { return err != nil && d.errs.Answered(err) }

// IsLockConflict reports whether err is a deadlock or a lock timeout.
func (d *DB) IsLockConflict(err error) bool { return err != nil && d.errs.InTheWay(err) }

// IsRowRejection reports whether the contents of a row can have caused err. It is false unless the
// driver's Errors has a RowRejected method.
func (d *DB) IsRowRejection(err error) bool {
	errs, ok := d.errs.(interface{ RowRejected(error) bool })
	return ok && err != nil && errs.RowRejected(err)
}

// IsRefusal reports whether the server has refused a statement, and will probably refuse it again.
// Unlike IsRowRejection, it includes codes that can concern either one row or all, such as a missing
// privilege, which can be a trigger's. For those, the driver's Errors needs a Transient method.
func (d *DB) IsRefusal(err error) bool {
	if d.IsRowRejection(err) {
		return true
	}
	errs, ok := d.errs.(interface{ Transient(error) bool })
	return ok && d.IsServerError(err) && !d.IsLockConflict(err) && !errs.Transient(err)
}

// NeedsReconnect reports whether err can persist on a connection although a new connection would
// work, as "read-only" does after a failover.
func (d *DB) NeedsReconnect(err error) bool {
	errs, ok := d.errs.(interface{ NeedsReconnect(error) bool })
	return ok && err != nil && errs.NeedsReconnect(err)
}
