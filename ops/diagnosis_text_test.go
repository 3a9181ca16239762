package ops

import (
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestRepeatedIDs(t *testing.T) {
	t.Parallel()
	event := func(row, id, eventType, key string) store.Scanned {
		return store.Scanned{Entry: store.Entry{Row: row, EventID: id, Type: eventType, Key: key}}
	}
	placed := event("1", "x", "OrderPlaced", "7")
	for other, want := range map[*store.Scanned]int{
		new(event("2", "x", "OrderCanceled", "7")): 1,
		new(event("2", "x", "OrderPlaced", "8")):   1,
		new(event("2", "x", "OrderPlaced", "7")):   0, // a true duplicate
		new(event("2", "y", "OrderCanceled", "7")): 0,
	} {
		if got := repeatedIDs("crm", []store.Scanned{*other, placed}); len(got) != want {
			t.Errorf("%+v: got %v, want %d findings", other.Entry, got, want)
		}
	}
}

func TestBriefKeepsTheTextOfUsers(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{
		`delivery to db was paused by root just now (deploy; don't resume before 5pm)`,
		`tasks in group "a; \"b\"; c" are held`,
		`the relay's role cannot read it`,
	} {
		if got, _ := (Finding{Message: cause + "; it's a detail (no. 1)"}).Brief(); got != cause {
			t.Errorf("got %q, want %q", got, cause)
		}
	}
}

func TestBriefKeepsAllStatements(t *testing.T) {
	t.Parallel()
	const grants = "GRANT SELECT, TRIGGER ON shop.* TO app; GRANT SELECT, INSERT, UPDATE ON outbox.* TO app;"
	for _, fix := range []string{
		"as an administrator, run: CREATE USER app ACCOUNT LOCK; " + grants,
		"this deletes nothing; as the table's owner, run: " + grants,
	} {
		if _, got := (Finding{Fix: fix}).Brief(); got != fix {
			t.Errorf("got %q, want %q", got, fix)
		}
	}
}
