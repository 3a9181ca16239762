package embedded

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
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
		func(_ *instance, c parentCall) channel.Reply { return s.accept(c) })
	var id string
	testkit.Eventually(t, func() error {
		return s.db.QueryRowContext(t.Context(), `select id from outbox_operations where state = 'awaiting_approval'`).Scan(&id)
	})
	s.operate("ops", "cancel", id)
	s.awaitNoGap()
	s.awaitEffects("view:", "1/Placed")
	in.shutDown()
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
	in := s.launch(mail(TypeFrom{paid, "now"}), func(_ *instance, c parentCall) channel.Reply { return s.accept(c) })
	in.await("ready ")
	s.publish("1/Paid")
	s.awaitEffects("mail:", "1/Paid")
	in.shutDown()
	view.shutDown()
}

func TestStartConvertsNoOutboxWithoutTheProcessPrivilege(t *testing.T) {
	t.Parallel()
	s := newShop(t, "mysql")
	address, err := url.Parse(s.dsn)
	if err != nil {
		t.Fatal(err)
	}
	database := testdb.DatabaseName(t, s.dsn)
	user := "u" + database[max(0, len(database)-20):]
	account := "'" + user + "'@'%'"
	s.exec("create user " + account + " identified by 'secret'")
	defer s.exec("drop user " + account)
	s.exec(fmt.Sprintf("grant all on `%s`.* to %s", database, account))
	address.User = url.UserPassword(user, "secret")
	s.dsn = address.String()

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
