package dbcheck

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// Writes lists the privileges that a role needs on one of Outrider's own tables.
type Writes struct {
	Table      string
	Column     string   // any column that can be written
	Privileges []string // insert, update or delete
}

var explainWrite = map[string]string{
	"insert": `explain insert into %[1]s (%[2]s) select %[2]s from %[1]s where 1 = 0`,
	"update": `explain update %[1]s set %[2]s = %[2]s where 1 = 0`,
	"delete": `explain delete from %[1]s where %[2]s is null and 1 = 0`,
}

// DeniesAll reports whether the role has none of the privileges. It works like CheckWrites.
func DeniesAll(writes []Writes, query func(string) error) bool {
	for _, w := range writes {
		for _, privilege := range w.Privileges {
			if !sqldb.IsDenied(query(fmt.Sprintf(explainWrite[privilege], w.Table, w.Column))) {
				return false
			}
		}
	}
	return true
}

// CheckWrites finds missing privileges with EXPLAIN, which checks them without writing,
// however they were granted. query runs a statement and discards its rows.
func CheckWrites(needed []Writes, query func(string) error) ([]store.Finding, error) {
	var missing []string
	for _, w := range needed {
		var denied []string
		for _, privilege := range w.Privileges {
			// Other errors, such as a column without a default, occur after the privilege check.
			if sqldb.IsDenied(query(fmt.Sprintf(explainWrite[privilege], w.Table, w.Column))) {
				denied = append(denied, privilege)
			}
		}
		if len(denied) > 0 {
			missing = append(missing, strings.Join(denied, ", ")+" on "+w.Table)
		}
	}
	if len(missing) == 0 {
		return nil, query(`select 1`) // a lost connection proves nothing
	}
	return []store.Finding{{Code: "privileges-missing", Message: "the role lacks privileges: " + strings.Join(missing, "; "),
		Fix: "grant " + strings.Join(missing, " to ROLE; grant ") + " to ROLE; see docs/guides/privileges.md"}}, nil
}
