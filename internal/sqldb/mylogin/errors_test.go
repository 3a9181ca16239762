package mylogin

import (
	"fmt"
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

func TestErrorsOfClusters(t *testing.T) {
	t.Parallel()
	const strict = "Percona-XtraDB-Cluster prohibits use of %s with pxc_strict_mode = ENFORCING"
	for _, test := range []struct {
		number        uint16
		message, hint string
		repeated      bool
	}{
		{3101, "Plugin instructed the server to rollback the current transaction.", "", true},
		{1180, "Got error 149 - 'Lock deadlock; Retry transaction' during COMMIT", "", true},
		{1180, "Got error 1490 during COMMIT", "", false},
		{1180, "Got error 5 - 'Input/output error' during COMMIT", "", false},
		{1105, fmt.Sprintf(strict, "GET_LOCK"), "MASTER", false},
		{1105, fmt.Sprintf(strict, "LOCK TABLE/FLUSH TABLE <table> WITH READ LOCK"), "MASTER", false},
		{1105, fmt.Sprintf(strict, "DML command on a table (shop.jobs) without an explicit primary key"), "", false},
	} {
		err := &mysql.MySQLError{Number: test.number, SQLState: [5]byte([]byte("HY000")), Message: test.message}
		hint := outrider.Hint(Explain(err))
		if (Errors{}).InTheWay(err) != test.repeated || (Errors{}).Answered(err) != test.repeated || !strings.Contains(hint, test.hint) || test.hint == "" && hint != "" {
			t.Errorf("%v: hint %q; it should be repeated: %v", err, hint, test.repeated)
		}
	}
}
