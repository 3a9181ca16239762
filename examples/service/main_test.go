package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// asProgram is the variable that makes the test binary run main.
const asProgram = "OUTRIDER_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestService(t *testing.T) {
	t.Parallel()
	dsn, token, events := testdb.Postgres(t), access.NewToken(), filepath.Join(t.TempDir(), "events.jsonl")
	db, address := openShop(t, dsn), fmt.Sprintf("127.0.0.1:%d", testdb.AssignedPort(t))
	self, err := os.Executable()
	check(t, err)
	shop := exec.CommandContext(t.Context(), self)
	shop.Env = []string{asProgram + "=1", "DATABASE_URL=" + dsn, "ADMIN_TOKEN=" + token, "LISTEN=" + address, "EVENTS_URL=log:" + events}
	shop.Stderr = t.Output()
	check(t, shop.Start())
	defer func() {
		check(t, shop.Process.Signal(os.Interrupt))
		check(t, shop.Wait())
	}()
	status := func(method, path, token string) int {
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, nil)
		check(t, err)
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0
		}
		defer response.Body.Close()
		return response.StatusCode
	}

	testkit.Until(t, "the order", func() bool { return status("POST", "/orders/42", "") == http.StatusCreated })
	testkit.Until(t, "the event", func() bool {
		text, _ := os.ReadFile(events)
		return strings.Contains(string(text), "OrderPlaced")
	})
	testkit.Until(t, "the invoice", func() bool {
		var n int
		check(t, db.QueryRow(`select invoices from orders`).Scan(&n))
		return n == 1
	})
	if with, without := status("GET", "/outbox/", token), status("GET", "/outbox/", ""); with != http.StatusOK || without != http.StatusUnauthorized {
		t.Errorf("the console responded with %d to the token, and with %d without it", with, without)
	}
}

func TestMainHasFewerThan30Lines(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("main.go")
	check(t, err)
	_, body, _ := strings.Cut(string(source), "func main() {\n")
	if n := strings.Count(body, "\n") + 1; n >= 30 {
		t.Errorf("main has %d lines", n)
	}
}
