package combined

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestSuggestedResyncOmitsExcludedRows(t *testing.T) {
	t.Parallel()
	for _, name := range testkit.Variants(t, "mysql/copies", "postgres/copies", "mariadb/copies", "postgres/capture", "mysql/capture") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, kind, _ := strings.Cut(name, "/")
			c := newOrders(t, server)
			destinations, outbox := []string{"first", "second, from: now"}, "outrider_shop_outbox_copies."
			if kind == "capture" {
				destinations, outbox = []string{"second"}, ""
				c.mapping = "created_at: created_at, aggregate_id: aggregate_id, key: event_key, type: event_type, payload: payload"
				c.source = "capture: trigger\n    capture_options: {start: now}"
			} else if server != "postgres" {
				outbox = c.copyDatabase() + "."
			}
			publish := func(ids ...string) {
				for _, id := range ids {
					c.db.exec(superuser, insertOrder, id, "a")
				}
				c.db.exec(superuser, "update shop_outbox set status = 'PUBLISHED'")
			}
			publish("old", "old", "old")
			c.configure(destinations...)
			c.run(superuser, "migrate", "up")
			wantText(t, c.run(superuser, "capture", "resync"), "3 older rows", "next: outrider status")

			var trigger string
			check(t, c.db.connect(superuser).QueryRow("select object_name from "+outbox+"outbox_capture").Scan(&trigger))
			c.db.exec(superuser, c.choose("drop trigger %s on shop_outbox", "drop trigger %s"), trigger)
			publish("missed", "missed")
			preview := c.run(superuser, "capture", "resync")
			wantText(t, preview, "2 rows created since", "3 older rows")

			c.db.exec(superuser, "delete from %soutbox_capture_namespaces where table_name = 'started at'", outbox) // as after an upgrade
			wantText(t, c.run(superuser, "capture", "resync"), "2 rows created since", "3 older rows")

			mapping := c.mapping
			c.mapping = strings.Replace(mapping, "created_at: created_at, ", "", 1)
			c.configure(destinations...)
			wantText(t, c.run(superuser, "capture", "resync"), "map table.created_at")
			c.mapping, destinations[len(destinations)-1] = mapping, "second" // the relay's first start excludes no copy
			c.configure(destinations...)

			_, next, _ := strings.Cut(preview, "next: outrider ")
			out, err := c.command(strings.Fields(next)...).CombinedOutput()
			wantText(t, string(out), "copied 2 rows")
			check(t, err)
			c.start(superuser)
			for _, m := range c.awaitIDs("second", 2) {
				if m.AggregateID != "missed" {
					t.Errorf("an excluded row was sent: %+v", m)
				}
			}
		})
	}
}
