package pgcdc_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestTriggerConvertsLocalTimeInTimestamps(t *testing.T) {
	t.Parallel()
	f := onMySQL(t, testdb.MySQL(t))
	f.Run(`alter table app add made timestamp(6) null, add due datetime`, `insert into app (id, made) values ('existing', from_unixtime(1800000000.5))`)
	f.spec.CreatedAt, f.spec.AvailableAt = "made", "due"
	f.spec.TimestampZone = &capture.TimestampZone{Zone: "America/New_York", Columns: []string{"made", "due"}}
	if _, err := f.admin.Install(t.Context(), f.spec); err == nil || !strings.Contains(err.Error(), "column due is not a TIMESTAMP") {
		t.Errorf("got %v", err)
	}
	f.spec.TimestampZone.Columns = []string{"made"}
	f.install()
	f.Run(`insert into app (id, made) values ('summer', from_unixtime(1815000000))`)
	events := f.events()
	for i, want := range []time.Time{time.Unix(1800000000+5*3600, 5e8), time.Unix(1815000000+4*3600, 0)} {
		if !events[i].CreatedAt.Equal(want) {
			t.Errorf("event %d was created at %v, want %v", i, events[i].CreatedAt, want)
		}
	}
}
