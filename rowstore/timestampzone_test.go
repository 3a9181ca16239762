package rowstore_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

var mysqlKinds = []string{"MySQL", "MariaDB"}

func loadZone(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// The application and its old scheduler send local time to a server in UTC, as Connector/J does by default.
func TestTasksWithLocalTimeInTimestamps(t *testing.T) {
	for _, name := range []string{"Asia/Seoul", "America/New_York", "Australia/Adelaide", "UTC"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onKinds(t, mysqlKinds, func(t *testing.T, db *database) {
				db.exec(t, websitesDDL[db.dialect])
				_, offset := time.Now().In(loadZone(t, name)).Zone()
				ago := func(d time.Duration) int { return int(d.Seconds()) - offset }
				abandoned := db.website(t, "PROCESSING", 1, ago(6*time.Minute), ago(time.Hour))
				rested := db.website(t, "PENDING", 1, ago(11*time.Minute), ago(time.Hour))
				db.website(t, "PROCESSING", 1, ago(time.Minute), ago(time.Hour))
				db.website(t, "PENDING", 1, ago(time.Minute), ago(time.Hour))

				table := websites
				table.TimestampZone = &rowstore.TimestampZone{Zone: name, Columns: []string{"created_at", "attempted_at"}}
				q := db.tasks(t, table, 10*time.Minute)
				for _, want := range []string{abandoned, rested} {
					x := take(t, q)
					if x == nil || x.AggregateID != want || (time.Since(x.CreatedAt)-time.Hour).Abs() > 5*time.Minute {
						t.Fatalf("got %+v, want task %s, created an hour ago", x, want)
					}
				}
				if x := take(t, q); x != nil {
					t.Errorf("a task that is running or not due was claimed: %+v", x)
				}
				db.until(t, "the claims have the application's time", `select count(*) = 2 from `+table.Name+
					` where attempt_count = 2 and attempted_at between `+db.ago(ago(5*time.Minute))+` and `+db.ago(ago(0)))
			})
		})
	}
}

func TestTimestampZoneFollowsDaylightSavingTime(t *testing.T) {
	onKinds(t, mysqlKinds, func(t *testing.T, db *database) {
		db.exec(t, `create table times (at timestamp(6) null, key (at))`)
		db.exec(t, `insert into times select now() + interval 1 day + interval count(*) over (order by id) minute from information_schema.collations`)
		for _, name := range []string{"America/New_York", "Australia/Lord_Howe", "Asia/Kathmandu"} {
			z, err := sqldb.NewTimestampZone(outrider.MySQL, name, []string{"at"}, []string{"at"})
			if err != nil {
				t.Fatal(err)
			}
			for _, utc := range []string{"2027-03-14 06:59:59", "2027-03-14 07:00:00", "2027-11-07 05:59:59", "2027-11-07 07:00:00", "2028-12-31 12:00:00", "2037-07-01 00:00:00"} {
				at, _ := time.Parse(time.DateTime, utc)
				local := at.In(loadZone(t, name)).Format(time.DateTime)
				var writes, reads bool
				err := db.QueryRow(`select `+z.Stored(`cast(? as datetime)`)+` = ?, `+z.Instant(`timestamp '`+local+`'`)+` = ?`, utc, local, utc).Scan(&writes, &reads)
				if err != nil || !writes || !reads {
					t.Errorf("%s UTC is %s in %s: written correctly: %v, read correctly: %v, %v", utc, local, name, writes, reads, err)
				}
			}
			var plan string
			err = db.QueryRow(`explain format=json select at from times where at <= ` + z.Stored(`utc_timestamp(6)`)).Scan(&plan)
			if err != nil || !strings.Contains(plan, `"access_type": "range"`) {
				t.Errorf("a comparison in %s uses no range of the index: %s, %v", name, plan, err)
			}
		}
	}, mysqlKinds...)
}

func TestTimestampZoneIsRefusedWhereItCannotApply(t *testing.T) {
	t.Parallel()
	db := onMySQL(t)
	db.exec(t, `create table t (id int primary key, made timestamp null, sent datetime, other timestamp null)`)
	table := func(zone string, columns ...string) rowstore.Table {
		return rowstore.Table{Name: "t", CreatedAt: "made", PublishedAt: "sent", TimestampZone: &rowstore.TimestampZone{Zone: zone, Columns: columns}}
	}
	check := func(table rowstore.Table) error { return rowstore.Check(t.Context(), db.DB, db.dialect, table) }
	for want, err := range map[string]error{
		"applies only to MySQL":                  table("UTC", "made").Validate(outrider.Postgres),
		`unknown time zone "Asia/Atlantis"`:      table("Asia/Atlantis", "made").Validate(outrider.MySQL),
		`unknown time zone "Local"`:              check(table("Local", "made")),
		"no column is listed":                    check(table("UTC")),
		`column "other" is not mapped as a time`: check(table("UTC", "made", "other")),
		"column sent is not a TIMESTAMP":         check(table("-05:00", "made", "sent")),
	} {
		if err == nil || !strings.Contains(err.Error(), "timestamp_zone: "+want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMessagesNameTheKeyThatApplies(t *testing.T) {
	t.Parallel()
	db := onMySQL(t)
	db.exec(t, `create table t (id int primary key, status varchar(20), stamp timestamp null, wall datetime, unix bigint)`)
	db.exec(t, `insert into t values (1, 'PENDING', now() + interval 9 hour, now() + interval 19 hour, unix_timestamp() * 2000)`)
	for column, key := range map[string]string{"stamp": "timestamp_zone", "wall": "zone", "unix": "unit"} {
		var log strings.Builder
		s, err := mystore.OpenTable(t.Context(), mystore.Config{DSN: db.dsn, Logger: slog.New(slog.NewTextHandler(&log, nil))},
			rowstore.Table{Name: "t", CreatedAt: column, Zone: "+09:00", Status: &rowstore.Status{}})
		if err != nil {
			t.Fatal(err)
		}
		status, err := store.Inspector(s).Status(t.Context())
		if s.Close(); err != nil || !strings.Contains(fmt.Sprint(status.Warnings), "check that "+key+" matches") {
			t.Errorf("%s: got %q, %v; want advice on %s", column, status.Warnings, err, key)
		}
		if text := log.String(); strings.Contains(text, "zone has no effect") == (key == "zone") || strings.Contains(text, "timestamp_zone") != (key == "timestamp_zone") {
			t.Errorf("%s: the log has %q", column, text)
		}
	}
}

// A new row needs the partition of the application's local time, so the partitions end earlier in the east.
func TestPartitionsEndInTheTimestampZone(t *testing.T) {
	t.Parallel()
	db := onMySQL(t)
	bound := time.Now().Add(72 * time.Hour).Truncate(time.Hour)
	db.exec(t, fmt.Sprintf(`create table t (id int auto_increment, status varchar(20), made timestamp not null, primary key (id, made))
		partition by range (unix_timestamp(made)) (partition p values less than (%d))`, bound.Unix()))
	for zone, offset := range map[string]time.Duration{"Asia/Seoul": 9 * time.Hour, "-05:00": -5 * time.Hour, "UTC": 0} {
		s := db.open(t, rowstore.Table{Name: "t", CreatedAt: "made", Status: &rowstore.Status{}, TimestampZone: &rowstore.TimestampZone{Zone: zone, Columns: []string{"made"}}})
		table, ok := s.(interface {
			PartitionsEnd(context.Context) (time.Time, error)
		})
		if !ok {
			t.Fatal("the store does not report its partitions")
		}
		end, err := table.PartitionsEnd(t.Context())
		if err != nil || !end.Equal(bound.Add(-offset)) {
			t.Errorf("%s: got %v, %v; want %v", zone, end, err, bound.Add(-offset))
		}
	}
}
