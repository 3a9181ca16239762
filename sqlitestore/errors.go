package sqlitestore

import (
	"database/sql/driver"
	"strings"

	"github.com/outrider-dev/outrider"
)

var driverErrBadConn = driver.ErrBadConn

// SQLite's primary result codes.
const (
	codeError    = 1
	codeBusy     = 5
	codeReadOnly = 8
	codeIOErr    = 10
	codeCorrupt  = 11
	codeFull     = 13
	codeCantOpen = 14
	codeProtocol = 15
	codeNotADB   = 26
)

// isBusy reports that another connection stood in the way, which passes.
func isBusy(err error) bool {
	c := code(err)
	return c == codeBusy || c == codeProtocol
}

// explain adds what usually helps.
func explain(err error) error {
	if err == nil || outrider.Hint(err) != "" {
		return err
	}
	hint := ""
	switch code(err) {
	case codeError:
		if m := err.Error(); strings.Contains(m, "no such table") || strings.Contains(m, "no such column") {
			hint = "the schema is missing or outdated: run `outrider migrate up`"
		}
	case codeReadOnly:
		hint = "the relay needs write access to the file and its directory, where SQLite creates the -wal and -shm files: check their owner and permissions"
	case codeIOErr:
		hint = "disk or file system error: check the kernel log, and that the file is on a local disk"
	case codeCorrupt:
		hint = "the database file is corrupt: stop all writers, run `pragma integrity_check`, and restore a backup"
	case codeFull:
		hint = "the disk is full: free some space; no events are lost, and delivery resumes automatically"
	case codeCantOpen:
		hint = "check that the relay can read and write the file and its directory"
	case codeNotADB:
		hint = "the file is encrypted or is not a SQLite database: check the path"
	}
	if hint == "" {
		return err
	}
	return outrider.WithHint(err, hint)
}
