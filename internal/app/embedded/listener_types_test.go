package embedded

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// oldView is a listener before a release adds the type Paid to it.
var oldView = Listener{Name: "view", Types: []string{"Placed"}, From: "earliest"}

func viewWithPaid(from string) Listener {
	return Listener{Name: "view", Types: []string{"Placed", "Paid"}, From: "earliest", TypeFrom: []TypeFrom{{Types: []string{"Paid"}, From: from}}}
}

// exclude publishes an event that the running instances lack, and waits until they have passed it.
func (s *shop) exclude(key string) {
	s.t.Helper()
	s.publish(key+"/Paid", key+"/Placed")
	s.awaitEffects("view:"+key+"/", "Placed")
}

// awaitNoGap waits until the instances have finished with the excluded events of all listeners.
func (s *shop) awaitNoGap() {
	s.t.Helper()
	testkit.Until(s.t, "the gaps are closed", func() bool {
		var listeners, open int
		err := s.db.QueryRowContext(s.t.Context(), `select count(*), count(case when record like '%"gap"%' then 1 end) from outbox_listeners`).Scan(&listeners, &open)
		return err == nil && listeners > 0 && open == 0
	})
}

func TestAddedTypeGetsTheEventsOfAnEarlierDeployment(t *testing.T) {
	t.Parallel()
	bothShops(t, func(t *testing.T, s *shop) {
		old := s.start(oldView)
		s.exclude("1")
		s.exclude("2")
		old.shutDown()

		unstated := Listener{Name: "view", Types: []string{"Placed", "Paid"}, From: "earliest"}
		s.refuses(Settings{Listeners: []Listener{unstated}}, "the type Paid is new in the listener view", `fromByType: { "Paid": "earliest" }`)
		unstated.TypeFrom = []TypeFrom{{Types: unstated.Types, From: "earliest"}}
		s.refuses(Settings{Listeners: []Listener{unstated}}, "the type Paid is new")
		s.refuses(Settings{Listeners: []Listener{{Name: "view"}}}, "now receives all types", `fromByType: { "*": "now" }`)

		upgraded := s.start(viewWithPaid("earliest"))
		s.awaitNoGap()
		s.awaitEffects("view:1/", "Placed", "Paid")
		s.awaitEffects("view:2/", "Placed", "Paid")
		upgraded.shutDown()
		s.start(Listener{Name: "view", Types: []string{"Placed", "Paid"}}).shutDown() // the choice is needed only once
	})
}

func TestAddedTypeMissesNothingWhileItsOnlyInstanceRestarts(t *testing.T) {
	t.Parallel()
	for from, ofFirstKey := range map[string][]string{"earliest": {"Placed", "Paid"}, "now": {"Placed"}} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			eachShop(t, func(t *testing.T, s *shop) {
				old := s.start(oldView)
				s.exclude("1")
				s.start(viewWithPaid(from)).shutDown()
				s.exclude("2")
				s.awaitOutput("excluded while the listener lacked the type Paid", "status")

				upgraded := s.start(viewWithPaid(from))
				s.awaitEffects("view:2/", "Placed", "Paid")
				if status := s.operate("status"); strings.Contains(status, "excluded while relays had different matches") {
					t.Errorf("status asks for a replay that the listener makes itself:\n%s", status)
				}
				old.shutDown()
				s.awaitNoGap()
				s.awaitEffects("view:1/", ofFirstKey...)
				s.awaitEffects("view:2/", "Placed", "Paid")
				upgraded.shutDown()
			})
		})
	}
}

func TestRemovedTypeIsExcludedAndContinuesAfterARollback(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		both := Listener{Name: "view", Types: []string{"Placed", "Paid"}}
		s.start(both).shutDown()
		narrow := s.start(oldView)
		narrow.await("this instance lacks types")
		s.exclude("1")
		s.awaitOutput("1 event for view was excluded while the listener lacked the type Paid", "status")
		narrow.shutDown()

		restored := s.start(both)
		s.awaitNoGap()
		s.awaitEffects("view:1/", "Placed", "Paid")
		if status := s.operate("status"); strings.Contains(status, "lacked") {
			t.Errorf("the report outlasts the replay:\n%s", status)
		}
		restored.shutDown()
	})
}

func TestAllTypesDoNotRepeatTheStartOfARecordedType(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	s.operate("migrate", "up")
	s.publish("1/Placed", "1/Paid")
	s.start(Listener{Name: "view", Types: []string{"Placed"}, From: "now"}).shutDown()
	in := s.start(Listener{Name: "view", TypeFrom: []TypeFrom{{From: "earliest"}}})
	s.awaitNoGap()
	s.awaitEffects("view:", "1/Paid")
	in.shutDown()
}

func TestCanceledReplayOfAnAddedTypeIsNotRepeated(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	old := s.start(oldView)
	s.exclude("1")
	old.shutDown()
	in := s.launch(Settings{Listeners: []Listener{viewWithPaid("earliest")}, FileText: "sources: [{name: main, operations: {approval: {verbs: [replay]}}}]"},
		func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) })
	var id string
	testkit.Eventually(t, func() error {
		return s.db.QueryRowContext(t.Context(), `select id from outbox_operations where state = 'awaiting_approval'`).Scan(&id)
	})
	s.operate("ops", "cancel", id)
	s.awaitNoGap()
	s.awaitEffects("view:", "1/Placed")
	in.shutDown()
}

func TestExcludedEventsWaitForAFailedOneOfTheirKey(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	old := s.start(oldView)
	s.publish("1/Paid")
	s.exclude("1")
	s.exclude("2")
	old.shutDown()
	s.exec(`create sequence searches;
		create function count_search() returns trigger language plpgsql as $$begin perform nextval('searches'); return null; end$$;
		create trigger searches after insert on outbox_operations execute function count_search()`)
	var repaired atomic.Bool
	in := s.launch(Settings{Listeners: []Listener{viewWithPaid("earliest")}}, func(_ *instance, c parentCall) taskcall.Outcome {
		if c.AggregateID == "1" && !repaired.Load() {
			return taskcall.Outcome{Kind: taskcall.Fail, Message: "no such order"}
		}
		return s.accept(c)
	})
	s.awaitEffects("view:2/", "Placed", "Paid")
	testkit.Until(t, "a search has followed the first replay", func() bool {
		var ended bool
		err := s.db.QueryRowContext(t.Context(), `select record not like '%"replay"%' from outbox_listeners`).Scan(&ended)
		return err == nil && ended
	})
	if failed := s.operate("list", "--state", "failed"); strings.Count(failed, "Paid") != 1 {
		t.Errorf("one event must have failed:\n%s", failed)
	}
	polls, searches := s.number("select version from outbox_listeners"), s.number("select last_value from searches")
	testkit.Until(t, "another poll", func() bool { return s.number("select version from outbox_listeners") > polls })
	if further := s.number("select last_value from searches") - searches; further > 0 {
		t.Errorf("the table was searched %d more times, although the key is still blocked", further)
	}

	repaired.Store(true)
	s.operate("retry", "1", "--destination", "view")
	s.awaitEffects("view:1/", "Placed", "Paid", "Paid")
	in.shutDown()
}

func (s *shop) number(query string) (n int) {
	s.t.Helper()
	if err := s.db.QueryRowContext(s.t.Context(), query).Scan(&n); err != nil {
		s.t.Fatal(err)
	}
	return n
}

func TestExcludedEventsWithMaskingAndRetention(t *testing.T) {
	t.Parallel()
	inShops(t, testkit.Variants(t, "postgres", "mysql", "mariadb"), func(t *testing.T, s *shop) {
		address, token := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t)), access.NewToken()
		file := fmt.Sprintf(strings.Replace(operatedShop, "published: 1s", "published: 24h", 1), address, access.HashToken(token))
		accept := func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) }
		s.start(viewWithPaid("earliest")).shutDown()
		narrow := s.launch(Settings{Listeners: []Listener{oldView}, FileText: file}, accept)
		narrow.await("ready ")
		s.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Paid', '{"email": "kim@shop.example"}')`)
		s.publish("1/Placed")
		testkit.Until(t, "the console says that cleanup limits the replay", func() bool {
			return strings.Contains(fetchPage(t, address+"/doctor", token), "if it runs before cleanup deletes them")
		})
		narrow.shutDown()

		restored := s.launch(Settings{Listeners: []Listener{viewWithPaid("earliest")}, FileText: file}, accept)
		s.awaitNoGap()
		s.awaitEffects("view:1/", "Placed", "Paid")
		for _, path := range []string{"/operations", "/audit", "/events"} {
			if page := fetchPage(t, address+path, token); !strings.Contains(page, "view") || strings.Contains(page, "kim@shop") {
				t.Errorf("%s lacks the listener, or shows the masked value:\n%s", path, page)
			}
		}
		restored.lacks("kim@shop")
		restored.shutDown()
	})
}

// The first replay cannot hold all events, so a second one must continue each key.
func TestExcludedEventsOfSeveralReplaysKeepTheirOrder(t *testing.T) {
	t.Parallel()
	testkit.FullOnly(t, "TestAddedTypeGetsTheEventsOfAnEarlierDeployment")
	const keys, perKey = 10_200, 10
	s := newShop(t, "postgres")
	old := s.start(oldView)
	s.exec(fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, headers)
		select 'order', n %% %d, 'Paid', '{}', jsonb_build_object('step', (n / %[1]d)::text) from generate_series(0, %d) n order by n`, keys, keys*perKey-1))
	noBacklog := regexp.MustCompile(`"pending": \{\s*"n": 0\s*\}`)
	testkit.Until(t, "the old instance has passed the events", func() bool { return noBacklog.MatchString(s.operate("status", "-o", "json")) })
	old.shutDown()

	var mu sync.Mutex
	steps, arrived := map[string]int{}, atomic.Int64{}
	settings := Settings{Listeners: []Listener{viewWithPaid("earliest")}, FileText: "sources: [{name: main, operations: {rate: 5000}}]"}
	in := s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome {
		mu.Lock()
		defer mu.Unlock()
		if want := strconv.Itoa(steps[c.AggregateID]); c.Headers["step"] != want {
			t.Errorf("key %s has step %s, want %s", c.AggregateID, c.Headers["step"], want)
		}
		steps[c.AggregateID]++
		arrived.Add(1)
		return taskcall.Outcome{Kind: taskcall.Done}
	})
	for seen := int64(0); seen < keys*perKey; seen = arrived.Load() {
		testkit.Until(t, "further events", func() bool { return arrived.Load() > seen })
	}
	s.awaitNoGap()
	in.shutDown()
	if arrived.Load() != keys*perKey {
		t.Errorf("%d events have arrived, want %d", arrived.Load(), keys*perKey)
	}
}

func TestFirstRecordingFollowsOnlyASettingForAddedTypes(t *testing.T) {
	t.Parallel()
	for client, want := range map[string][]string{"node": {"1/Placed", "1/Paid"}, "python": {"1/Placed"}} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, "postgres")
			s.operate("migrate", "up", "--set", "ops", "--to", "7")
			old := s.start(oldView)
			s.exclude("1")
			old.shutDown()
			s.operate("migrate", "up", "--set", "ops")
			in := s.launch(Settings{Client: client, Listeners: []Listener{viewWithPaid("earliest")}}, func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) })
			if client == "python" {
				in.await("recorded for the first time")
			}
			s.awaitNoGap()
			s.awaitEffects("view:", want...)
			in.shutDown()
		})
	}
}

func TestInstancesStartTogetherOnANewDatabase(t *testing.T) {
	t.Parallel()
	bothShops(t, func(t *testing.T, s *shop) {
		s.operate("migrate", "up", "--to", "2") // another instance has come this far
		settings := Settings{Listeners: []Listener{{Name: "view"}, {Name: "mail"}}}
		accept := func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) }
		s.publish("1/Placed")
		instances := []*instance{s.launch(settings, accept), s.launch(settings, accept)}
		s.operate("migrate", "up")
		for _, in := range instances {
			in.await("ready ")
		}
		s.awaitEffects("view:", "1/Placed")
		s.awaitEffects("mail:", "1/Placed")
		for _, in := range instances {
			in.shutDown()
		}
	})
}

func TestListenersRunWithoutTheTableOfTheirTypes(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		s.operate("migrate", "up", "--set", "ops", "--to", "7")
		in := s.start(oldView)
		in.await("outrider migrate up --set ops")
		s.exclude("1")
		s.operate("migrate", "up", "--set", "ops")
		s.awaitNoGap()
		s.refuses(Settings{Listeners: []Listener{{Name: "view", Types: []string{"Placed", "Paid"}}}}, "the type Paid is new")
		in.shutDown()
	})
}

func TestRetiredListenerForgetsItsTypes(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	old := s.start(oldView)
	s.exclude("1")
	old.shutDown()
	s.operate("retire", "view", "--yes")
	in := s.start(Listener{Name: "view", Types: []string{"Paid"}})
	s.awaitEffects("view:", "1/Placed", "1/Paid")
	in.lacks("lacks types")
	in.shutDown()
}

func TestNewListenerTakesItsStartFromItsMethods(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	s.operate("migrate", "up")
	s.publish("1/Placed")
	placed, paid := []string{"Placed"}, []string{"Paid"}
	mail := func(starts ...TypeFrom) Settings {
		return Settings{Client: "python", Listeners: []Listener{{Name: "mail", Types: []string{"Placed", "Paid"}, TypeFrom: starts}}}
	}
	s.refuses(mail(TypeFrom{paid, "now"}), "do not agree", `from_="earliest"`) // as the first listener, it owes Placed its stored events

	view := s.start(Listener{Name: "view"})
	s.awaitEffects("view:", "1/Placed")
	s.refuses(mail(), "mail is new beside view", `from_="now"`)
	s.refuses(mail(TypeFrom{placed, "earliest"}, TypeFrom{paid, "now"}), "do not agree")
	in := s.launch(mail(TypeFrom{paid, "now"}), func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) })
	in.await("ready ")
	s.publish("1/Paid")
	s.awaitEffects("mail:", "1/Paid")
	in.shutDown()
	view.shutDown()
}

func TestStartConvertsNoOutboxWithoutTheProcessPrivilege(t *testing.T) {
	t.Parallel()
	s := newShop(t, "mysql")
	database, user := testdb.DatabaseName(t, s.dsn), "u"+strings.ToLower(rand.Text())
	account := "'" + user + "'@'%'"
	s.exec("create user " + account + " identified by 'secret'")
	defer s.exec("drop user " + account)
	s.exec(fmt.Sprintf("grant all on `%s`.* to %s", database, account))
	s.logInAs(user)

	listeners := []Listener{{Name: "view"}, {Name: "mail"}}
	grant := "GRANT PROCESS ON *.* TO " + account + ";"
	s.refuses(Settings{Listeners: listeners}, grant)
	s.exec(grant)
	s.start(listeners...).shutDown()

	s.exec("revoke process on *.* from " + account)
	in := s.start(listeners...)
	s.publish("1/Placed")
	s.awaitEffects("mail:", "1/Placed")
	in.shutDown()
}

func TestRelayRoleCanSendTheEventsOfAnAddedType(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	s.operate("migrate", "up", "--set", "stream,ops")
	role := "r" + strings.ToLower(rand.Text())
	s.exec("create role " + role + " login password 'secret'")
	defer s.exec("drop owned by " + role + "; drop role " + role)
	var printed struct {
		Roles []struct{ Statements []string }
	}
	if err := json.NewDecoder(strings.NewReader(s.operate("migrate", "grants", "--role", "relay="+role, "--with", "ops", "-o", "json"))).Decode(&printed); err != nil {
		t.Fatal(err)
	}
	for _, statement := range printed.Roles[0].Statements {
		s.exec(statement)
	}
	s.logInAs(role)

	old := s.start(oldView)
	s.exclude("1")
	old.shutDown()
	in := s.start(viewWithPaid("earliest"))
	s.awaitNoGap()
	s.awaitEffects("view:", "1/Placed", "1/Paid")
	in.shutDown()
}

// logInAs applies to later instances and commands. The user's password is "secret".
func (s *shop) logInAs(user string) {
	s.t.Helper()
	address, err := url.Parse(s.dsn)
	if err != nil {
		s.t.Fatal(err)
	}
	address.User = url.UserPassword(user, "secret")
	s.dsn = address.String()
}
