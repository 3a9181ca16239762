package embedded

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// operatedShop has the listeners view and mail, retention, and a console that masks the field email.
const operatedShop = `
sources: [{name: main, retention: {published: 1s, discarded: 1s, every: 1s, max_latency: unlimited}}]
admin: {listen: "%s", mask: {fields: [email]}, tokens: [{name: oncall, role: admin, hash: "%s"}]}`

func fetchPage(t *testing.T, address, token string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Cache-Control", "no-cache")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v:\n%s", address, response.Status, err, page)
	}
	return string(page)
}

func (s *shop) storedEvents() (count int) {
	s.t.Helper()
	if err := s.db.QueryRowContext(s.t.Context(), "select count(*) from outbox_events").Scan(&count); err != nil {
		s.t.Fatal(err)
	}
	return count
}

func TestListenersWithMaskingRedriveAndRetention(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		var repaired atomic.Bool
		address, token := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t)), access.NewToken()
		settings := Settings{Listeners: []Listener{{Name: "view"}, {Name: "mail"}}, FileText: fmt.Sprintf(operatedShop, address, access.HashToken(token))}
		in := s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome {
			if c.Listener == "mail" && c.Type == "Placed" && !repaired.Load() {
				return taskcall.Outcome{Kind: taskcall.Fail, Message: "no mailbox for kim@shop.example"}
			}
			return s.accept(c)
		})
		in.await("ready ")
		s.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '{"email": "kim@shop.example"}')`)
		s.publish("1/Paid")
		s.awaitEffects("view:", "1/Placed", "1/Paid")
		s.awaitOutput("no mailbox", "failures")
		for _, path := range []string{"/destinations", "/failures", "/events?where=state:failed"} {
			if page := fetchPage(t, address+path, token); !strings.Contains(page, "mail") || strings.Contains(page, "kim@shop") {
				t.Errorf("%s lacks the listener, or shows the masked value:\n%s", path, page)
			}
		}
		in.lacks("kim@shop")

		repaired.Store(true)
		preview := regexp.MustCompile(`"token": ?"([^"]+)"`).FindStringSubmatch(s.operate("redrive", "--all", "--dry-run", "-o", "json"))
		if preview == nil {
			t.Fatal("the preview has no token")
		}
		s.operate("redrive", "--token", preview[1], "--reason", "repaired")
		s.awaitEffects("mail:", "1/Placed", "1/Paid")
		testkit.Until(t, "retention deletes the events", func() bool { return s.storedEvents() == 0 })
		s.awaitEffects("view:", "1/Placed", "1/Paid")
		in.shutDown()
	})
}

// The lease can end while a method runs. Its key must still end with the last event, and use no attempt.
func TestListenerOutlastsAnOutageOfTheDatabase(t *testing.T) {
	t.Parallel()
	eachShop(t, func(t *testing.T, s *shop) {
		address, proxy := behindProxy(t, s.dsn)
		proxy.SetDown(false)
		s.dsn = address.String()
		var first atomic.Bool
		settings := Settings{Listeners: []Listener{{Name: "view"}}, FileText: "relay: {lease_ttl: 3s, grace: 1s}"}
		in := s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome {
			if first.CompareAndSwap(false, true) {
				proxy.SetDown(true)
				return taskcall.Outcome{}
			}
			return s.accept(c)
		})
		in.await("ready ")
		s.publish("1/Placed", "1/Paid")
		in.await("abandon ")
		proxy.SetDown(false)
		s.awaitEffects("view:", "1/Placed", "1/Paid")
		in.lacks(`"attempt":2`)
		in.shutDown()
	})
}
