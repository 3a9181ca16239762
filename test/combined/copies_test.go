package combined

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	orderMapping = "status: {publishing: BUSY, failed: FAILED, discarded: DROPPED}, claimed_at: claimed_at, zone: UTC, published_at: published_at, created_at: created_at, " +
		"aggregate_id: aggregate_id, key: event_key, type: event_type, payload: payload"
	orderColumns = eventColumns + ", status varchar(20) not null default 'PENDING'"
	insertOrder  = "insert into shop_outbox (aggregate_id, event_key, event_type, payload) values ('%v', '%v', 'Placed', '{\"email\": \"" + email + "\"}')"
)

func newOrders(t *testing.T, dialect string) *copiedTable {
	t.Helper()
	return newCopiedTable(t, dialect, dialectColumns[strings.Replace(dialect, "mariadb", "mysql", 1)]+", "+orderColumns, orderMapping)
}

// write inserts rows from several sessions, each with its own key and increasing aggregate IDs, until stop is called.
func (c *copiedTable) write() (stop func() (rows int)) {
	ctx, cancel := context.WithCancel(c.t.Context())
	db, counts := c.db.connect(superuser), make([]int, 3)
	var writers sync.WaitGroup
	for key := range counts {
		writers.Go(func() {
			for ; ctxtime.Sleep(ctx, c.writePause()); counts[key]++ {
				if _, err := db.Exec(fmt.Sprintf(insertOrder, counts[key], key)); err != nil {
					c.t.Errorf("the application's insert failed: %v", err)
					return
				}
			}
		})
	}
	stop = func() int {
		cancel()
		writers.Wait()
		return counts[0] + counts[1] + counts[2]
	}
	c.t.Cleanup(func() { stop() })
	return stop
}

// writePause is longer while the relay is behind, so that a slow machine does not get more work.
func (c *copiedTable) writePause() time.Duration {
	var pending int
	if err := c.db.connect(superuser).QueryRow("select count(*) from shop_outbox where status = 'PENDING'").Scan(&pending); err != nil {
		c.t.Error(err)
	}
	if pending > 100 {
		return time.Second
	}
	return 20 * time.Millisecond
}

// TestSecondDestinationUnderLoad adds destinations while the application writes, puts them first
// in the file, reloads, and kills the relay. One of them is down throughout.
func TestSecondDestinationUnderLoad(t *testing.T) {
	t.Parallel()
	for _, dialect := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
			t.Cleanup(down.Close)
			c := newOrders(t, dialect)
			c.configure("first")
			c.run(superuser, "migrate", "up")
			c.run(superuser, "migrate", "up", "--set", "stream")
			c.db.exec(superuser, "insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('native', 'native', 'Native')")
			deploy := func() { check(t, os.Rename(c.path(".yaml"), c.path("deployed.yaml"))) }
			deploy()
			kill, stop := c.start("deployed"), c.write()
			c.awaitIDs("first", 20)

			destinations := []string{"second, from: earliest", fmt.Sprintf("down, from: earliest, to: %q, http: {allow: [127.0.0.1/32]}", down.URL), "first"}
			c.configure(destinations...)
			wantText(t, c.local(superuser, "doctor").String(), "schema-missing")
			c.local(superuser, "migrate", "status").want(t, 3)
			wantText(t, c.run(superuser, "migrate", "up"), "installed trigger", "destination first maintains the delivery status")
			c.run(superuser, "migrate", "status")
			deploy()
			c.awaitIDs("second", len(c.received("first"))+20)
			for _, destination := range []string{"first", "second"} {
				if messages := c.received(destination); len(countIDs(messages)) != len(messages) {
					t.Errorf("%s has received duplicates before any crash", destination)
				}
			}
			kill()
			c.mapping += ", stuck_after: 2s" // expires the claims of the killed relay
			c.configure(destinations...)
			deploy()
			c.start("deployed")
			c.awaitIDs("second", len(c.received("second"))+20)

			rows := stop()
			first, second := c.awaitIDs("first", rows), c.awaitIDs("second", rows)
			if !slices.Equal(slices.Sorted(maps.Keys(countIDs(first))), slices.Sorted(maps.Keys(countIDs(second)))) || len(countIDs(second)) != rows {
				t.Errorf("the destinations have %d and %d different event IDs, want the same %d", len(countIDs(first)), len(countIDs(second)), rows)
			}
			if copies := c.copyCount("1 = 1"); copies != rows {
				t.Errorf("%d rows have %d copies", rows, copies)
			}
			next := map[string]int{}
			for _, m := range second {
				if n, _ := strconv.Atoi(m.AggregateID); n > next[m.Key] {
					t.Fatalf("key %s: event %d arrived before event %d", m.Key, n, next[m.Key])
				} else if n == next[m.Key] {
					next[m.Key]++
				}
			}
			var native int
			check(t, c.db.connect(superuser).QueryRow("select count(*) from outbox_events").Scan(&native))
			if native != 1 {
				t.Errorf("the native outbox has %d events, want only its own", native)
			}
		})
	}
}

// TestOperatingASecondDestination uses the privileges that migrate grants prints, and on PostgreSQL the schema setting.
func TestOperatingASecondDestination(t *testing.T) {
	t.Parallel()
	for _, dialect := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			c := newOrders(t, dialect)
			token, port := access.NewToken(), testdb.AssignedPort(t)
			c.schema = c.choose(", schema: relay", " ")
			c.source = "retention: {published: 1d}"
			c.top = fmt.Sprintf("admin: {listen: '127.0.0.1:%d', mask: {fields: [email]}, tokens: [{name: test, role: operator, payloads: true, hash: %q}]}", port, access.HashToken(token))
			c.configure("first", "second")
			c.installWithRoles()
			c.db.exec(grants.App, insertOrder, "one", "a")
			kill := c.start(grants.Relay)
			id := c.awaitIDs("second", 1)[0].ID
			c.awaitIDs("first", 1)
			c.awaitPublished("first", 1)
			c.awaitPublished("second", 1)

			wantText(t, c.run(grants.Viewer, "status"), "source shop\n", "first", "source shop.copies", "second")
			wantText(t, c.run(grants.Viewer, "list", "--destination", "second", "--state", "published"), "second")
			wantText(t, c.run(grants.Viewer, "show", id), "first: PUBLISHED", "second: PUBLISHED")
			wantText(t, c.run(grants.Viewer, "show", id, "--source", "shop.copies"), "second", "outrider-copy-row")
			// On MySQL, the relay's role cannot verify the triggers' user, which is not a problem.
			if report := c.local(grants.Relay, "doctor"); strings.Count(report.stdout, "capture-") > strings.Count(report.stdout, "INFO capture-user-unverified") || mentionsDenial(report.String()) {
				t.Errorf("doctor finds a problem: %v", report)
			}
			c.client = http.DefaultClient
			for _, page := range []string{"/api/v1/events/" + id + "?source=shop.copies", "/api/v1/events/" + id, "/events?source=shop.copies", "/destinations?source=shop.copies"} {
				body, err := c.fetch(fmt.Sprintf("http://127.0.0.1:%d%s", port, page), token)
				if check(t, err); strings.Contains(body, email) || !strings.Contains(body, map[bool]string{true: "second", false: "first"}[strings.Contains(page, "copies")]) {
					t.Errorf("%s is not masked, or lacks its destination:\n%s", page, body)
				}
			}

			out := awaitPause(t, func() string {
				remote := c.command("pause", "second", "--server", fmt.Sprintf("http://127.0.0.1:%d", port))
				remote.Env = append(remote.Env, "OUTRIDER_TOKEN="+token)
				out, _ := remote.CombinedOutput() // the output shows an error
				return string(out)
			})
			wantText(t, out, "destination second", "paused")
			c.db.exec(grants.App, insertOrder, "two", "a")
			c.awaitIDs("first", 2)
			wantText(t, c.run(grants.Viewer, "list", "--destination", "second", "--state", "pending"), "PENDING")
			c.run(grants.Operator, "resume", "second")
			c.awaitIDs("second", 2)
			c.awaitPublished("second", 2)

			preview := decode[struct{ Token string }](t, c.run(grants.Operator, "replay", "--destination", "second", "--all", "--dry-run", "-o", "json"))
			c.run(grants.Operator, "replay", "--source", "shop.copies", "--token", preview.Token, "--reason", "test")
			testkit.Eventually(t, func() error {
				if first, second := len(c.received("first")), len(c.received("second")); first != 2 || second != 4 {
					return fmt.Errorf("after a replay for second, the destinations have %d and %d messages", first, second)
				}
				return nil
			})
			c.source = "retention: {published: 1d, payloads: 1s}"
			c.configure("first", "second")
			testkit.Eventually(t, func() error {
				if r := c.local(grants.Operator, "cleanup", "run"); !strings.Contains(c.run(grants.Viewer, "show", id, "--source", "shop.copies"), "erased") {
					return errors.New("the copy's payload is not erased: " + r.String())
				}
				return nil
			})

			c.loseTrigger()
			kill()
			if mentionsDenial(c.relayLog()) {
				t.Error("the relay lacks a privilege")
			}
			c.removeDestinations()
		})
	}
}

func (c *copiedTable) installWithRoles() {
	c.db.createUsers()
	owner := c.db.user(grants.Owner)
	if c.db.Dialect == "postgres" {
		c.db.exec(superuser, "grant usage on schema public to %[1]s; grant usage on sequence shop_outbox_id_seq to %[1]s", c.db.user(grants.App))
	} else {
		c.db.exec(superuser, "grant super on *.* to %s", owner)
	}
	c.grant(grants.Owner)
	c.run(grants.Owner, "migrate", "up")
	c.grant(grants.App, grants.Relay, grants.Operator, grants.Viewer)
	wantText(c.t, c.local(grants.Owner, "migrate", "sql").stderr, "omits the trigger and the outbox for second")
}

// loseTrigger checks that a gap is reported, and that a resync copies only the missed row.
func (c *copiedTable) loseTrigger() {
	trigger := decode[struct{ Copies struct{ Trigger string } }](c.t, c.run(grants.Owner, "migrate", "up", "-o", "json")).Copies.Trigger
	c.db.exec(superuser, c.choose("alter table shop_outbox disable trigger %s", "drop trigger %s"), trigger)
	c.db.exec(grants.App, insertOrder, "missed", "a")
	wantText(c.t, c.local(grants.Relay, "doctor").stdout, "capture-lost")
	wantText(c.t, c.run(grants.Relay, "status"), "is missing or disabled")
	wantText(c.t, c.local(grants.Owner, "migrate", "up").stderr, "capture resync")
	wantText(c.t, c.run(grants.Owner, "capture", "resync", "--yes", "--reason", "test"), "copied 1 row")
	c.awaitIDs("second", 3)

	c.db.exec(superuser, "update %soutbox_row_sources set number = number + 1", c.choose("relay.", " "))
	wantText(c.t, c.run(grants.Relay, "status"), "come from a new range")
	c.run(grants.Owner, "capture", "resync", "--no-copy", "--yes", "--reason", "test")
	if status := c.run(grants.Relay, "status"); strings.Contains(status, "resync") {
		c.t.Errorf("a resync has not repaired the trigger:\n%s", status)
	}
}

func (c *copiedTable) removeDestinations() {
	c.configure("second", "third")
	wantText(c.t, c.local(grants.Relay, "config", "validate").stderr, `serves the destination "first"`)
	c.configure("second")
	wantText(c.t, c.local(grants.Relay, "doctor").stdout, `serves only the destination "first"`)
	c.configure("first")
	wantText(c.t, c.local(grants.Relay, "doctor").stdout, "copies-unused", "still adds a copy")
	wantText(c.t, c.run(grants.Viewer, "status"), "no longer configured")
	wantText(c.t, c.local(grants.Owner, "migrate", "up").stderr, "no longer configured")
	c.run(grants.Owner, "capture", "remove", "--yes")
	report := c.local(grants.Relay, "doctor").stdout
	_, statement, found := strings.Cut(report, "DROP ")
	if statement, _, _ = strings.Cut(statement, ";"); !found || strings.Contains(report, "still adds") {
		c.t.Fatalf("want a statement that drops the copies, and no trigger:\n%s", report)
	}
	c.db.exec(superuser, "drop %s", statement)
	c.db.exec(grants.App, insertOrder, "last", "a")
	if report := c.local(grants.Relay, "doctor").stdout; strings.Contains(report, "copies-unused") {
		c.t.Errorf("the copies are still reported:\n%s", report)
	}
}
