package embedded

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/route"
)

// eachShop runs a test on both databases, or on one of them in the short form.
func eachShop(t *testing.T, test func(*testing.T, *shop)) {
	t.Helper()
	inShops(t, testkit.Variants(t, "postgres", "mysql"), test)
}

// bothShops is for a test whose subject differs between the stream layout and MySQL's row layout.
func bothShops(t *testing.T, test func(*testing.T, *shop)) {
	t.Helper()
	inShops(t, []string{"postgres", "mysql"}, test)
}

func inShops(t *testing.T, dialects []string, test func(*testing.T, *shop)) {
	t.Helper()
	for _, dialect := range dialects {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			test(t, newShop(t, dialect))
		})
	}
}

func TestTypesOfAListenerAreText(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Order*", `a"b\c`, "a,b", "a b", "주문", "${HOME}"} {
		match, err := route.ParseMatch(config.TypeMatch([]string{name, "Other"}))
		selects := func(eventType string) bool {
			return match.Match(&outrider.Record{Event: outrider.Event{Type: eventType}})
		}
		if err != nil || !selects(name) || selects("OrderPlaced") || selects("a") {
			t.Errorf("%q became %q: %v", name, match, err)
		}
	}
}

func TestListenersAreDestinations(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		var repaired atomic.Bool
		settings := Settings{Listeners: []Listener{{Name: "view", Types: []string{"Placed", "Paid"}}, {Name: "mail", Types: []string{"Paid"}}},
			Properties: map[string]string{"destinations.view.retry.max-attempts": "2", "destinations.view.retry.base": "10ms"}}
		in := s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome {
			if c.Type == "Placed" && c.AggregateID == "1" && !repaired.Load() {
				return taskcall.Outcome{Kind: taskcall.Retry, Message: fmt.Sprint("attempt ", c.Attempt, " with password=hunter2")}
			}
			return s.accept(c)
		})
		in.await("ready ")
		s.publish("1/Placed", "1/Viewed", "1/Paid", "2/Placed")
		s.awaitEffects("mail:", "1/Paid")
		s.awaitOutput("attempt 2 with password=***", "failures")
		s.awaitEffects("view:", "2/Placed")

		repaired.Store(true)
		s.operate("retry", "1", "--destination", "view")
		s.awaitEffects("view:1/", "Placed", "Paid")
		s.operate("pause", "mail", "--reason", "maintenance")
		in.await("paused")
		s.publish("2/Paid")
		s.awaitEffects("view:2/", "Placed", "Paid")
		s.awaitEffects("mail:", "1/Paid")
		s.operate("resume", "mail")
		s.awaitEffects("mail:", "1/Paid", "2/Paid")
		in.shutDown()
	})
}

func TestNewListenerSaysWhereItBegins(t *testing.T) {
	t.Parallel()
	bothShops(t, func(t *testing.T, s *shop) {
		in := s.start(Listener{Name: "view"})
		s.publish("1/Placed")
		s.awaitEffects("view:", "1/Placed")
		in.shutDown()

		s.refuses(Settings{Listeners: []Listener{{Name: "view"}, {Name: "mail"}}}, "mail is new beside view", `from: "earliest"`, `from: "now"`)
		s.refuses(Settings{Listeners: []Listener{{Name: "renamed"}}}, "renamed is new beside view")
		in = s.start(Listener{Name: "mail", From: "now"})
		s.publish("1/Paid")
		s.awaitEffects("mail:", "1/Paid")
		s.awaitOutput("no running relay serves view", "status")
		in.shutDown()

		in = s.start(Listener{Name: "view"}, Listener{Name: "mail"}, Listener{Name: "search", From: "earliest"})
		s.awaitEffects("search:", "1/Placed", "1/Paid")
		s.awaitEffects("view:", "1/Placed", "1/Paid")
		s.awaitEffects("mail:", "1/Paid")
		in.shutDown()
	})
}

func TestOldInstanceLeavesANewTypeToTheNewOne(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		old := s.start(Listener{Name: "view", Types: []string{"Placed"}})
		upgraded := s.start(viewWithPaid("now"))
		for key := range 8 {
			s.publish(fmt.Sprint(key, "/Paid"), fmt.Sprint(key, "/Placed"))
		}
		for key := range 8 {
			s.awaitEffects(fmt.Sprint("view:", key, "/"), "Paid", "Placed")
		}
		old.lacks(`"type":"Paid"`)
		old.shutDown()
		upgraded.shutDown()
	})
}

func TestOnlyAFailureOfAListenerUsesAnAttempt(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	var calls atomic.Int64
	settings := Settings{Listeners: []Listener{{Name: "view"}}, Options: Options{ShutdownWait: "10ms"},
		Properties: map[string]string{"destinations.view.retry.base": "10ms"}}
	in := s.launch(settings, func(in *instance, _ parentCall) taskcall.Outcome {
		switch calls.Add(1) {
		case 1:
			return taskcall.Outcome{Kind: taskcall.Snooze}
		case 2:
			return taskcall.Outcome{Kind: taskcall.Running}
		}
		in.send(request{Stop: true})
		return taskcall.Outcome{}
	})
	in.await("ready ")
	s.publish("1/Placed", "1/Paid")
	in.awaitEnd(true)
	in.await("abandon ")
	in.lacks(`"attempt":2`)

	settings.Properties["destinations.view.listener.timeout"] = "1s"
	in = s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome {
		if c.Type == "Placed" && c.Attempt == 1 {
			return taskcall.Outcome{}
		}
		c.Type += fmt.Sprint(c.Attempt)
		return s.accept(c)
	})
	s.awaitEffects("view:1/", "Placed2", "Paid1")
	in.shutDown()
}

func TestEventThatKillsTheApplicationFails(t *testing.T) {
	t.Parallel()
	bothShops(t, func(t *testing.T, s *shop) {
		s.start(Listener{Name: "view"}).shutDown()
		s.publish("1/Fatal", "1/Paid", "2/Placed")
		settings := Settings{Listeners: []Listener{{Name: "view"}}, FileText: "relay: {max_starts: 1, lease_ttl: 3s, grace: 1s}",
			Properties: map[string]string{"destinations.view.slow-after": "1ms"}}
		for range 6 {
			in := s.launch(settings, func(in *instance, c parentCall) taskcall.Outcome {
				if c.Type == "Fatal" {
					time.Sleep(100 * time.Millisecond) // the relay must still count the crash after slow_after
					return in.die()
				}
				return s.accept(c)
			})
			testkit.Until(t, "the application dies, or the event fails", func() bool {
				return strings.Contains(in.text(), "worker_died") || strings.Contains(in.text(), "failed the application has ended")
			})
			if strings.Contains(in.text(), "worker_died") {
				s.awaitOutput("Placed", "list", "--state", "published")
				s.awaitEffects("view:1/")
				in.shutDown()
				return
			}
		}
		t.Error("the event keeps killing the application")
	})
}

func TestListenersOfAnAdoptedTable(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	s.exec(`create table shop_outbox (id bigserial primary key, order_id text, kind text, payload text, status text default 'PENDING')`)
	s.exec(`insert into shop_outbox (order_id, kind, payload, status) values ('1', 'Old', '{}', 'PUBLISHED'), ('1', 'Placed', '{}', 'PENDING')`)
	const table = "sources: [{name: shop, table: {name: shop_outbox, aggregate_id: order_id, type: kind, payload: payload, status: {column: status}}}]\n"
	view := Listener{Name: "view"}
	s.refuses(Settings{Listeners: []Listener{view}, FileText: table}, "would be the first destination", "destinations: [{name: view}]")
	file := table + "destinations: [{name: view}]"
	s.refuses(Settings{Listeners: []Listener{{Name: "mail"}, view}, FileText: file}, "mail is new beside view")

	in := s.launch(Settings{Listeners: []Listener{{Name: "mail", From: "now"}, view}, FileText: file}, func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) })
	in.await("ready ")
	s.exec(`insert into shop_outbox (order_id, kind, payload) values ('1', 'Paid', '{}')`)
	s.awaitEffects("view:", "1/Placed", "1/Paid")
	s.awaitEffects("mail:", "1/Paid")
	in.shutDown()
}

func TestStartGivesListenersTheMigrationMatches(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		previous := map[bool]string{true: "4", false: "3"}[strings.HasPrefix(s.dsn, "postgres")]
		s.operate("migrate", "up", "--set", "stream", "--to", previous)
		s.publish("1/Placed")
		in := s.start(Listener{Name: "view"}, Listener{Name: "mail"})
		s.awaitEffects("mail:", "1/Placed")
		in.shutDown()
	})
}

func TestFailedEventOfAnEarlierTestBlocksNoKey(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		for _, eventType := range []string{"Invalid", "Placed"} {
			in := s.launch(Settings{Mode: modeTest, Listeners: []Listener{{Name: "view"}}}, func(_ *instance, c parentCall) taskcall.Outcome {
				if c.Type == "Invalid" {
					return taskcall.Outcome{Kind: taskcall.Fail, Message: "no such order"}
				}
				return s.accept(c)
			})
			in.send(request{AwaitMillis: testkit.Patience.Milliseconds(), Begin: true})
			in.await("settled")
			s.publish("1/" + eventType)
			if in.send(request{AwaitMillis: testkit.Patience.Milliseconds()}); eventType == "Invalid" {
				in.await("is failed: no such order")
			} else {
				s.awaitEffects("view:", "1/Placed")
			}
			in.shutDown()
		}
	})
}

func TestMatchOfAListenerKeepsItsVariables(t *testing.T) {
	t.Setenv("SHOP_TENANT", "acme")
	s := application()
	s.Mode, s.Tasks, s.Properties = modeRun, nil, map[string]string{"destinations.mail.match": "key:${literal}"}
	s.Listeners = []Listener{{Name: "view", Types: []string{"Placed", "${HOME}"}}, {Name: "mail", Types: []string{"Paid"}}}
	s.FileText = `destinations: [{name: view, match: "header.tenant:${SHOP_TENANT}"}, {name: of-a-newer-instance, listener: {}}]`
	files := &certificateFiles{onlyNames: true}
	draft, err := configure(s, files, &login{files: files}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := draft.Parse()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range parsed.Destinations {
		got = append(got, d.Match.String())
	}
	if want := []string{"header.tenant:acme type:${HOME},Placed", "key:${literal} type:Paid"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSeparateRelayRefusesAListener(t *testing.T) {
	t.Parallel()
	s, file := newShop(t, "postgres"), filepath.Join(t.TempDir(), "outrider.yaml")
	s.operate("migrate", "up")
	text := patient.YAML(fmt.Sprintf("listen: 'off'\nsources: [{name: s, postgres: {dsn: %q}}]\ndestinations: [{name: view, listener: {}}]\n", s.dsn))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	output, err := exec.CommandContext(t.Context(), testkit.Program(t), "run", "-c", file).CombinedOutput()
	if err == nil || !strings.Contains(string(output), "only in its application's embedded mode") {
		t.Errorf("got %v:\n%s", err, output)
	}
}

func TestInvalidListeners(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	view := []Listener{{Name: "view"}}
	s.refuses(Settings{Mode: modePrint, Listeners: view}, "runs only in embedded mode")
	s.refuses(Settings{Listeners: []Listener{{Name: "Order View"}}}, `the name of a listener is "Order View"; expected`)
	s.refuses(Settings{Listeners: []Listener{{}}}, `the name of a listener is ""`)
	s.refuses(Settings{Listeners: []Listener{{Name: "${HOME}"}}}, `the name of a listener is "${HOME}"`)
	if output := s.refuses(Settings{Listeners: []Listener{{Name: strings.Repeat("x", 10000)}}}, `x"...; expected up to 63`); len(output) > 500 {
		t.Errorf("the error has %d bytes", len(output))
	}
	s.refuses(Settings{Listeners: []Listener{{Name: "view", From: "latest"}}}, "the listener view: ", "earliest")
	s.refuses(Settings{Listeners: view, Properties: map[string]string{"destinations.view.to": "orders"}}, "another name")
	s.refuses(Settings{Listeners: view, FileText: "destinations: [{name: view, log: {}}]"}, "keep only one")
}
