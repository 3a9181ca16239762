package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
)

func TestRowsThatContradictTheZoneRequireAnAnswer(t *testing.T) {
	const filled, written, naive = "timestamp null default current_timestamp", "timestamp null", "datetime"
	both := func(zone string) string {
		return `timestamp_zone {zone: "` + zone + `", columns: [created_at, sent_at]}`
	}
	for _, x := range []struct {
		name, kind, createdType, sentType string
		created, sent                     int    // minutes from now
		want                              string // each question with its first choice
		impossible                        bool   // a configured mapping without the answer has a finding
	}{
		{"west", "mysql", filled, naive, 0, -300, `zone "-05:00"`, true},
		{"west on PostgreSQL", "postgres", "timestamptz", "timestamp", -3000, -3000 - 210, `zone "-03:30"`, true},
		{"creation in the east", "postgres", "timestamp", "timestamptz", -3000 + 540, -3000 + 1, `zone "+09:00"`, true},
		{"east in an idle table", "mysql", filled, naive, -3000, -3000 + 540, `zone "+09:00"`, false},
		{"agreement", "mysql", filled, naive, -3000, -2999, "", false},
		{"late delivery", "mysql", filled, naive, -3000, -3000 + 67, "", false},
		{"TIMESTAMP in the east", "mysql", written, written, 540, 540, both("+09:00"), true},
		{"TIMESTAMP in the west", "mysql", written, written, -300, -300, both("-05:00"), false},
		{"TIMESTAMP in the west on MariaDB", "mariadb", written, written, -480, -480, both("-08:00"), false},
		{"overridden default", "mysql", filled, written, 330, 330, both("+05:30"), true},
		{"used default", "mysql", filled, written, 0, -240, `timestamp_zone {zone: "-04:00", columns: [sent_at]}`, true},
		{"both types", "mysql", written, naive, 540, 540, `timestamp_zone {zone: "+09:00", columns: [created_at]}`, true},
		{"old TIMESTAMP", "mysql", written, written, -320, -320, "", false},
		{"current TIMESTAMP", "mysql", written, written, 0, 0, "", false},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			db, dialect := open(t, x.kind)
			row := fmt.Sprintf(`'{}', now() + interval '%d' minute, now() + interval '%d' minute`, x.created, x.sent)
			sign(t, db, dialect, fmt.Sprintf(`create table t (id int primary key, payload text, created_at %s, sent_at %s); insert into t values (1, %[3]s), (2, %[3]s), (3, %[3]s)`,
				x.createdType, x.sentType, row), "")
			r, err := Look(t.Context(), db, dialect, "t")
			if err != nil {
				t.Fatal(err)
			}
			contradicted := func(table rowstore.Table) bool {
				judged, err := Judge(t.Context(), db, dialect, table)
				if err != nil {
					t.Fatal(err)
				}
				return slices.Contains(names(judged.Finding), "no-zone")
			}
			table := rowstore.Table{Name: "t", ID: "id", Payload: "payload", CreatedAt: "created_at", PublishedAt: "sent_at", Zone: "UTC"}
			if contradicted(table) != x.impossible {
				t.Errorf("the check of a mapping in UTC: got a finding: %v", !x.impossible)
			}
			var got []string
			for _, q := range r.Questions() {
				if strings.HasSuffix(q.Key, "zone") {
					got = append(got, q.Key+" "+q.Choices[0].Answer)
					if err := r.Answer(q.Key, q.Choices[0].Answer); err != nil || q.Default != "" {
						t.Fatalf("default %q, %v", q.Default, err)
					}
				}
			}
			if strings.Join(got, "; ") != x.want {
				t.Errorf("got %q, want %s", got, x.want)
			}
			if r.Table.Zone != "" {
				table.Zone = r.Table.Zone
			}
			if table.TimestampZone = r.Table.TimestampZone; contradicted(table) {
				t.Error("the rows contradict the answer")
			}
		})
	}
}

// The database fills created_at in UTC, and the application writes its local time to sent_at.
func TestColumnsInDifferentZonesAreReported(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "mysql")
	for minutes, zone := range map[int]string{330: `"+05:30"`, 540: `"+09:00"`, -240: `"-04:00"`} {
		row := fmt.Sprintf(`'{}', now(), now() + interval '%d' minute`, minutes)
		execScript(t, db, fmt.Sprintf("drop table if exists t;\ncreate table t (id int primary key, payload text, created_at datetime default current_timestamp, sent_at datetime);\n"+
			"insert into t values (1, %[1]s), (2, %[1]s), (3, %[1]s)", row))
		r, err := Look(t.Context(), db, dialect, "t")
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(r.Questions(), func(q Question) bool { return q.Key == "zone" && q.Choices[0].Answer == zone }) {
			t.Errorf("want the choice %s:\n%s", zone, mappingText(r))
		}
		if err := r.Answer("zone", zone); err != nil || !slices.Contains(names(r.Finding), "mixed-zones") {
			t.Errorf("with %s: got %v, %v", zone, names(r.Finding), err)
		}
	}
}
