package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

func TestDoctorProposesADiscardThatIsAccepted(t *testing.T) {
	t.Parallel()
	r := &redriveDB{retentionDB: newRetentionDB(t, "sqlite")}
	r.migrate(t, "rows", "ops")
	r.exec(t, `create table events (id integer primary key autoincrement, payload text, status text default 'FAILED');
		insert into events (id) values (1), (2)`)
	r.destinations = `{name: orders, log: {}}`
	for status, needsFlag := range map[string]bool{"{failed: FAILED}": true, "{failed: FAILED, discarded: DISCARDED}": false} {
		r.mapping = `table: {name: events, payload: payload, status: ` + status + `}`
		r.on = []string{"-c", r.config(t, "")}
		findings := doctorFindings(t, r.on...)
		i := slices.IndexFunc(findings, func(f ops.Finding) bool { return f.Code == "failed-events" })
		if i < 0 {
			t.Fatalf("%s: no failed events in %v", status, findings)
		}
		_, proposed, _ := strings.Cut(findings[i].Fix, "to discard: outrider ")
		proposed, _, _ = strings.Cut(proposed, ";")
		if !strings.HasPrefix(proposed, "discard") || strings.Contains(proposed, "--as-published") != needsFlag {
			t.Fatalf("%s: the fix is %q", status, findings[i].Fix)
		}
		if !strings.Contains(proposed, r.on[1]) {
			t.Errorf("%s: the command does not name the file: %s", status, proposed)
		}
	}
}

func TestAdoptWarnsOfRequiredKeysWithoutATerminal(t *testing.T) {
	t.Parallel()
	r := &retentionDB{dialect: "postgres", owner: testdb.Postgres(t)}
	r.connect(t, r.owner)
	testdb.Script(t, r.db, "../../../examples/adopted/events/postgres.sql")
	code, out, errs := runWithInput(t, "", "adopt", "--db", r.owner, "--table", "outbox_events", "--to", "kafka://127.0.0.1:1/shop-events")
	_, keys, _ := strings.Cut(errs, "fill in the keys that are marked as required: ")
	if code != exitOK || !strings.Contains(out, "- [created_at, id]") || !strings.Contains(keys, "order") {
		t.Errorf("exit %d:\n%s%s", code, out, errs)
	}
}

func TestRecentDeliveryIsShownAsABound(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[float64]string{11: "orders:  at most 11s ago", 363: "orders:  6m03s ago"} {
		var text strings.Builder
		inspect.WriteStatus(&text, ops.SourceStatus{Destinations: []ops.DestinationStatus{{Name: "orders", LastDeliverySeconds: &seconds}}})
		wantOutput(t, text.String(), want)
	}
}
