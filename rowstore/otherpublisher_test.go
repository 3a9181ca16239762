package rowstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// leaveClaims adds the rows of a publisher that stopped a minute ago. It has claimed the first rows of the keys a and b.
func (db *database) leaveClaims(t *testing.T) {
	t.Helper()
	db.exec(t, strings.ReplaceAll(`insert into refunds (id, k, payload, status, claimed_at) values (1, 'a', 'a1', 'BUSY', AT), (2, 'a', 'a2', 'BUSY', AT),
		(3, 'b', 'b1', 'BUSY', AT), (4, 'a', 'a3', 'PENDING', null), (5, 'b', 'b2', 'PENDING', null), (6, 'c', 'c1', 'PENDING', null)`,
		"AT", nows[db.dialect]+` / 1000 - 60000`))
}

// onlyFirstSurvey shows that a key continues without maintenance.
func onlyFirstSurvey(c *relay.Config) { c.MaintainEvery = time.Hour }

// printedRelease returns the statement in the warnings of Status.
func printedRelease(t *testing.T, s store.Store) string {
	t.Helper()
	warnings := statusWarnings(t, s)
	_, statement, found := strings.Cut(warnings, ": update ")
	if !found {
		t.Fatalf("no statement in %q", warnings)
	}
	return "update " + statement
}

func TestClaimAtStartupBlocksItsKey(t *testing.T) {
	for name, claimedAt := range map[string]string{"with claimed_at": "claimed_at", "without claimed_at": ""} {
		t.Run(name, func(t *testing.T) {
			onEach(t, refundsDDL, func(t *testing.T, db *database) {
				db.leaveClaims(t)
				table := refunds()
				table.ClaimedAt = claimedAt
				s, sk := db.open(t, table), memsink.New(memsink.Config{})
				relays(t, s, sk, onlyFirstSurvey)
				db.until(t, "the other key is sent", `select status = 'SENT' from refunds where id = 6`)

				operator := db.open(t, table)
				expectReason(t, operator, "4", "held behind 1")
				status, err := operator.(store.Inspector).Status(t.Context())
				noError(t, err)
				if got := status.Destinations[0].BlockedKeys.N; got != 2 || payloads(sk) != "c1" {
					t.Fatalf("%d keys are blocked, and the relay sent %s", got, payloads(sk))
				}

				db.exec(t, `update refunds set status = 'SENT' where id = 3`)
				db.until(t, "the finished claim frees its key", `select status = 'SENT' from refunds where id = 5`)
				db.exec(t, printedRelease(t, operator))
				db.until(t, "the released claims free their key", `select status = 'SENT' from refunds where id = 4`)
				if got := payloads(sk); got != "c1 b2 a1 a2 a3" {
					t.Errorf("sent %s", got)
				}
			})
		})
	}
}

func TestExpiredClaimIsSentBeforeLaterEvents(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		db.leaveClaims(t)
		sk := memsink.New(memsink.Config{})
		relays(t, db.open(t, refunds()), sk)
		db.until(t, "the other key is sent", `select status = 'SENT' from refunds where id = 6`)
		db.exec(t, `update refunds set claimed_at = 1000 where k = 'a' and status = 'BUSY'`)
		db.until(t, "the key continues", `select status = 'SENT' from refunds where id = 4`)
		if got := payloads(sk); got != "c1 a1 a2 a3" {
			t.Errorf("sent %s", got)
		}
	})
}

func TestLaterClaimBlocksItsKeyAfterTwoSurveys(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		s := db.open(t, refunds())
		o := newLeaseOwner(t, s)
		o.expectDelivery("")
		db.exec(t, `insert into refunds (id, k, status) values (1, 'a', 'BUSY'), (2, 'a', 'PENDING')`)
		o.expectDelivery("2")
		db.exec(t, `insert into refunds (id, k, status) values (3, 'a', 'PENDING')`)
		testkit.Until(t, "the key is blocked", func() bool {
			maintainOnce(t, s)
			c := o.claim()
			o.Forget(c)
			return len(c.Records) == 0
		})
	})
}

func TestClaimOfACrashedRelayIsRecoveredAtOnce(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into refunds (id, k, status) values (1, 'a', 'PENDING')`)
		crashed := newLeaseOwner(t, db.open(t, refunds()))
		crashed.start()
		db.exec(t, `insert into refunds (id, k, status) values (2, 'a', 'PENDING')`)
		standby := db.open(t, refunds())
		maintainOnce(t, standby)
		expectReason(t, standby, "2", "new")
		noError(t, crashed.Leave(t.Context()))
		newLeaseOwner(t, standby).expectDelivery("1 2")
	})
}

func TestClaimBlocksNothingWithoutOrder(t *testing.T) {
	for name, order := range map[string]relay.Order{"skip": relay.Skip, "unordered": relay.Block} {
		t.Run(name, func(t *testing.T) {
			onEach(t, refundsDDL, func(t *testing.T, db *database) {
				db.leaveClaims(t)
				table := refunds()
				table.Unordered = name == "unordered"
				s := db.open(t, table)
				relays(t, s, memsink.New(memsink.Config{}), func(c *relay.Config) { c.Destinations[0].Order = order })
				db.until(t, "the later rows are sent", `select count(*) = 3 from refunds where status = 'SENT'`)
				if got := statusWarnings(t, s); strings.Contains(got, "later events") {
					t.Errorf("the warnings are %s", got)
				}
			})
		})
	}
}

func TestPrintedReleaseNamesEachKindOfID(t *testing.T) {
	for kind, ids := range map[string]map[outrider.Dialect][]string{
		"text": {outrider.Postgres: {`varchar(20)`, `'it''s'`}, outrider.MySQL: {`varchar(20)`, `'it''s'`}, outrider.SQLite: {`text`, `'it''s'`}},
		"uuid": {outrider.Postgres: {`uuid`, `gen_random_uuid()`}, outrider.MySQL: {`binary(16)`, `unhex(md5('a'))`}, outrider.SQLite: {`blob`, `randomblob(16)`}},
	} {
		t.Run(kind, func(t *testing.T) {
			onEveryDatabase(t, func(t *testing.T, db *database) {
				db.exec(t, `create table claimed (id `+ids[db.dialect][0]+` primary key, k varchar(20), status varchar(20), owner varchar(40), created_at bigint, claimed_at bigint)`)
				db.exec(t, `insert into claimed values (`+ids[db.dialect][1]+`, 'a', 'PUBLISHING', 'old', 1, `+nows[db.dialect]+` / 1000 - 60000)`)
				s := db.open(t, rowstore.Table{Name: "claimed", AggregateID: "k", ClaimedBy: "owner", ClaimedAt: "claimed_at", CreatedAt: "created_at", Status: &rowstore.Status{Publishing: "PUBLISHING"}})
				newLeaseOwner(t, s)
				db.exec(t, printedRelease(t, s))
				if got := db.text(t, `select status from claimed where owner is null`); got != "PENDING" {
					t.Errorf("the row is %s", got)
				}
			})
		})
	}
}
