package config

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A reload and the admin API run the check in a process that has the database open.
func TestCheckKeepsTheLocksOfSQLite(t *testing.T) {
	t.Parallel()
	f, err := os.Create(filepath.Join(t.TempDir(), "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	if err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &lock); err != nil {
		t.Fatal(err)
	}
	c, err := Parse("f", fmt.Appendf(nil, "sources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{name: d, log: {}}]", f.Name()), environment)
	if err == nil {
		_, err = c.Check(Drivers{Destination: func(Destination) error { return nil }}, ToRun)
	}
	if err != nil {
		t.Fatal(err)
	}
	const getOpenFileLock = 36 // F_OFD_GETLK, which also sees the locks of this process
	if err := syscall.FcntlFlock(f.Fd(), getOpenFileLock, &lock); err != nil || lock.Type == syscall.F_UNLCK {
		t.Errorf("the lock was released (%v)", err)
	}
}
