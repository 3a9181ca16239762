//go:build linux

package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// read_only does not apply to root, whose writes would keep the server from becoming a replica.
func TestPrivilegedStoreDoesNotWriteToADemotedPrimary(t *testing.T) {
	t.Parallel()
	p := newPair(t, mariaDB)
	a, _ := p.servers()
	dsn := mariaDB.dsn("root", a.address)
	db, err := mystore.OpenDB(dsn)
	check(t, err)
	defer db.Close()
	_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL})
	check(t, err)
	s, err := mystore.Open(t.Context(), mystore.Config{DSN: dsn})
	check(t, err)
	defer s.Close()
	// With this TTL, every renewal writes.
	session, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: 3 * time.Microsecond, Grace: time.Microsecond})
	check(t, err)
	renewTwice := func() error {
		_, _ = session.Renew(t.Context(), nil) // notices the change
		_, err := session.Renew(t.Context(), nil)
		return err
	}

	p.demote()
	before := a.admin.Text("select @@gtid_binlog_pos")
	err = renewTwice()
	if after := a.admin.Text("select @@gtid_binlog_pos"); after != before || !strings.Contains(outrider.Hint(err), "read-only") {
		t.Errorf("the binary log went from %s to %s; error: %v", before, after, err)
	}
	a.admin.Run("set global read_only = off")
	check(t, renewTwice())
	check(t, session.Leave(t.Context()))
}
