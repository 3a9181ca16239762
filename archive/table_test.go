package archive

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestTableHintFollowsTheError(t *testing.T) {
	onDatabases(t, func(t *testing.T, a *Archive, db database) {
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := a.List(canceled); err == nil || outrider.Hint(err) != "" {
			t.Errorf("%v has the hint %q", err, outrider.Hint(err))
		}
		_, err := db.ExecContext(t.Context(), "alter table outbox_archives rename to other")
		check(t, err)
		if _, err := a.List(t.Context()); !strings.Contains(outrider.Hint(err), "migrate up --set ops") {
			t.Errorf("%v has the hint %q", err, outrider.Hint(err))
		}
	})
	if hint := outrider.Hint(withTableHint(errors.New("Error 1142 (42000): INSERT command denied"))); !strings.Contains(hint, "privileges") {
		t.Errorf("a denied statement has the hint %q", hint)
	}
}
