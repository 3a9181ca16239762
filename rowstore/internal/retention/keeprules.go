package retention

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// keepRule selects finished rows that are kept whatever their age.
type keepRule struct {
	where  string
	reason string // a key of store.SegmentPage.Kept
	reads  string // the referencing table, if the rule is that of a foreign key
}

// outsideWhere is the reason for keeping rows that do not meet the mapping's condition.
const outsideWhere = "outside where"

type keepRules []keepRule

// firstMatch returns an expression for the index of the first rule that selects a row, or -1.
func (rules keepRules) firstMatch() string {
	if len(rules) == 0 {
		return `-1`
	}
	var cases strings.Builder
	for i, rule := range rules {
		fmt.Fprintf(&cases, ` when %s then %d`, rule.where, i)
	}
	return `case` + cases.String() + ` else -1 end`
}

// explainDenial adds to an error about privileges why cleanup reads other tables.
func (rules keepRules) explainDenial(err error) error {
	var tables []string
	for _, rule := range rules {
		if rule.reads != "" {
			tables = append(tables, rule.reads)
		}
	}
	if len(tables) == 0 || !sqldb.IsDenied(err) {
		return err
	}
	return fmt.Errorf("cleanup also reads %s, to keep the rows that a foreign key references: %w", strings.Join(tables, ", "), err)
}
