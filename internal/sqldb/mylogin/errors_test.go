package mylogin

import (
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
)

func TestErrorsOfProxies(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		number      uint16
		state, hint string
		rolledBack  bool
	}{
		{9006, "Y0000", "writer hostgroup", false},
		{9001, "HY000", "a proxy reported", false},
		{2013, "HY000", "a proxy reported", false},
		{1053, "08S01", "", false},
		{1927, "70100", "", false},
		{1213, "40001", "", true},
		{1290, "HY000", "read-only", true},
	} {
		err := &mysql.MySQLError{Number: test.number, SQLState: [5]byte([]byte(test.state))}
		if hint, answered := outrider.Hint(Explain(err)), (Errors{}).Answered(err); !strings.Contains(hint, test.hint) || answered != test.rolledBack {
			t.Errorf("error %d: hint %q, known to be rolled back: %v", test.number, hint, answered)
		}
	}
}
