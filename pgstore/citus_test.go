package pgstore_test

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/pgstore"
)

func TestMaintenanceReportsATableThatWasDistributedLater(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	execAll(t, db, `create table pg_dist_partition (logicalrelid regclass, partmethod "char", repmodel "char", colocationid int)`)
	if err := s.Maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
	execAll(t, db, `insert into pg_dist_partition values ('outbox_events', 'h', 's', 1)`)
	if err := s.Maintain(t.Context()); err == nil || !strings.Contains(err.Error(), "Citus has distributed") {
		t.Errorf("Maintain returned %v", err)
	}
}
