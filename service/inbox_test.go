package service_test

import (
	"net/http"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/service"
)

func TestInboxRetentionIsEnoughWork(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	svc := open(t, service.Config{AdminToken: "0123456789abcdef",
		YAML: []byte("sources: [{name: db, sqlite: {path: " + url[len("sqlite:"):] + "}, retention: {inbox: 30d}}]\n")})
	check(t, errorOf(db.Exec("insert into inbox_events (consumer, event_id, handled_at) values ('a', 'old', 0)")))
	run(t, svc)
	testkit.Until(t, "the entry is deleted", func() (empty bool) {
		check(t, db.QueryRow("select count(*) = 0 from inbox_events").Scan(&empty))
		return empty
	})
	if w := get(svc.ProbeHandler(), "/readyz", ""); w.Code != http.StatusOK {
		t.Errorf("not ready: %s", w.Body)
	}
}
