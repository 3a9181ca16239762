package sqldb

import (
	"database/sql"
	"errors"
	"regexp"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
)

// Result codes of SQLite.
const (
	sqliteError    = 1
	sqliteTooBig   = 18
	sqliteMismatch = 20
)

var mysqlError = regexp.MustCompile(`^Error (\d+) \((\w\w)\w{3}\): `)

// serverError is an error of a database, in terms that need no driver.
type serverError struct {
	kind   outrider.Dialect
	class  string // the first two characters of the SQLSTATE
	number int
}

func parseServerError(err error) (e serverError, ok bool) {
	for ; err != nil; err = errors.Unwrap(err) {
		if pg, ok := err.(interface{ SQLState() string }); ok && len(pg.SQLState()) == 5 {
			return serverError{kind: outrider.Postgres, class: pg.SQLState()[:2]}, true
		}
		if lite, ok := err.(interface{ Code() int }); ok {
			return serverError{kind: outrider.SQLite, number: lite.Code() & 0xff}, true
		}
		if m := mysqlError.FindStringSubmatch(err.Error()); m != nil {
			number, _ := strconv.Atoi(m[1]) // the pattern matches only digits
			return serverError{outrider.MySQL, m[2], number}, true
		}
	}
	return e, false
}

// IsDataError reports whether the values in a row can have caused a query to fail. It is false for
// lost connections, timeouts, lock conflicts, missing privileges and a lack of resources. SQLite
// has one code for errors in a row and in the statement, so the caller must tell those apart.
func IsDataError(err error) bool {
	switch e, ok := parseServerError(err); {
	case !ok:
		return errors.As(err, new(*dataWarning))
	case e.kind == outrider.SQLite:
		return e.number == sqliteError || e.number == sqliteTooBig || e.number == sqliteMismatch
	case e.kind == outrider.MySQL:
		return e.class == "21" || e.class == "22" || e.class == "45" || isMySQLDataCode(e.number)
	default: // cardinality, data, domain constraint, routine, XQuery, nesting limit, PL/pgSQL
		return slices.Contains([]string{"21", "22", "23", "2F", "38", "39", "10", "54", "P0"}, e.class)
	}
}

// IsStatementError reports whether a database refused a statement because of its text, so that
// repeating it cannot help.
func IsStatementError(err error) bool {
	switch e, ok := parseServerError(err); {
	case !ok:
		return false
	case e.kind == outrider.MySQL: // invalid grouping and collations have the general SQLSTATE
		return slices.Contains([]string{"21", "22", "23", "25", "42"}, e.class) || slices.Contains([]int{1111, 1267, 1270, 1271, 1273, 3593, 4015}, e.number)
	case e.kind == outrider.Postgres:
		return slices.Contains([]string{"0A", "22", "25", "3F", "42"}, e.class)
	default:
		return e.number == sqliteError
	}
}

// isMySQLDataCode reports whether an error or warning of MySQL or MariaDB is about an invalid value.
func isMySQLDataCode(n int) bool {
	for _, codes := range [][2]int{
		{1256, 1260}, {1292, 1292}, {1300, 1301}, {1365, 1367}, {1411, 1411}, {1441, 1441}, {1525, 1525}, {1644, 1644}, {1690, 1690}, // conversions
		{1958, 1958}, {1977, 1977}, {3854, 3854}, // Base64 and character sets
		{3140, 3158}, {3966, 3967}, {4035, 4046}, // JSON
		{3685, 3700}, // regular expressions
	} {
		if codes[0] <= n && n <= codes[1] {
			return true
		}
	}
	return false
}

// dataWarning is a warning with which MySQL or MariaDB replaced an invalid value by NULL or zero.
type dataWarning struct {
	code    int
	message string
}

func (w *dataWarning) Error() string { return "Warning " + strconv.Itoa(w.code) + ": " + w.message }

// Try is Rows for a query that may fail on the values in a row. Such a failure leaves the
// transaction usable. On MySQL and MariaDB, a warning about an invalid value is a failure too.
func (t *Tx) Try(scan func(*sql.Rows) error, query string, args ...any) error {
	pool, onPool := t.Conn.(*sql.DB)
	switch {
	case t.Kind() == outrider.MySQL && onPool: // warnings belong to a connection
		conn, err := pool.Conn(t.Ctx)
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // nothing was written
		return t.DB.On(t.Ctx, conn).Try(scan, query, args...)
	case t.Kind() == outrider.MySQL:
		if err := t.Rows(scan, query, args...); err != nil {
			return err
		}
		return t.Rows(scanDataWarning, `show warnings`)
	case t.Kind() == outrider.SQLite || onPool:
		return t.Rows(scan, query, args...)
	}
	if err := t.Control(`savepoint outrider_try`); err != nil {
		return err
	}
	cause := t.Rows(scan, query, args...)
	if cause != nil && !IsDataError(cause) {
		return cause
	}
	if cause != nil {
		if err := t.Control(`rollback to savepoint outrider_try`); err != nil {
			return err
		}
	}
	if err := t.Control(`release savepoint outrider_try`); err != nil {
		return err
	}
	return cause
}

func (p pooled) Try(scan func(*sql.Rows) error, query string, args ...any) error {
	return p.db.Read(p.ctx, func(t *Tx) error { return t.Try(scan, query, args...) })
}

func scanDataWarning(r *sql.Rows) error {
	var level string
	var w dataWarning
	if err := r.Scan(&level, &w.code, &w.message); err != nil || !isMySQLDataCode(w.code) {
		return err
	}
	return &w
}
