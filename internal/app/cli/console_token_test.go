package cli

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// followLink signs in as the console's script does, and returns the console's address and the signed-in client.
func followLink(t *testing.T, link string) (console string, browser *http.Client) {
	t.Helper()
	console, token, _ := strings.Cut(strings.TrimSpace(link), "/#token=")
	jar, _ := cookiejar.New(nil) // it cannot fail
	browser = &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	if status := statusOf(t, browser, http.MethodPost, console+"/login", "token="+token); status != http.StatusOK {
		t.Fatalf("the link %s gives the status %d", link, status)
	}
	return console, browser
}

func statusOf(t *testing.T, client *http.Client, method, address, body string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// asUser gives the test's later commands the directories of another user.
func asUser(t *testing.T, dir string) {
	t.Helper()
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "TMPDIR"} {
		setenv(t, name, dir)
	}
}

func TestRunRequiresItsGeneratedToken(t *testing.T) {
	t.Parallel()
	dsn, text := adminConfig(t, 1, "prefix: /outbox")
	asUser(t, t.TempDir())
	relay := start(t, "run", "-c", writeConfig(t, text))
	t.Cleanup(func() { _ = relay.cmd.Wait() }) // killed by the test's context
	server := relay.wait(t, consoleAnnouncement)
	for path, method := range map[string]string{"/api/v1/events/1": http.MethodGet, "/event?id=1": http.MethodGet, "/api/v1/destinations/orders/pause": http.MethodPost} {
		if status := statusOf(t, http.DefaultClient, method, server+path, ""); status != http.StatusUnauthorized {
			t.Errorf("%s %s without a token: status %d", method, path, status)
		}
	}
	if out := mustRun(t, "audit", "list", "--db", dsn); strings.Contains(out, "pause") {
		t.Fatalf("a request without a token has paused delivery:\n%s", out)
	}

	link := mustRun(t, "access", "link")
	_, browser := followLink(t, link)
	mustRun(t, "reload", "--server", server)
	mustRun(t, "pause", "orders", "--reason", "test", "--server", strings.Replace(server, "127.0.0.1", "localhost", 1))
	if status := statusOf(t, browser, http.MethodGet, server+"/api/v1/events/1", ""); status != http.StatusOK || mustRun(t, "access", "link") != link {
		t.Errorf("a reload has ended the session or changed the link: status %d", status)
	}
	if strings.Contains(relay.said(), "outrider_") {
		t.Errorf("the log has a token:\n%s", relay.said())
	}

	asUser(t, t.TempDir())
	wantFailure(t, exitFailed, "as its user", "status", "--server", server)
	wantFailure(t, exitFailed, "no process of this user", "access", "link")
}

func TestConfiguredCredentialsReplaceTheGeneratedToken(t *testing.T) {
	t.Parallel()
	_, text := adminConfig(t, 1, `tokens: [{name: ops, hash: "sha256:`+strings.Repeat("1", 64)+`"}]`)
	asUser(t, t.TempDir())
	wantFailure(t, exitFailed, "authentication is required", "status", "--server", startServer(t, "run", "-c", writeConfig(t, text)))
}

func TestTokenThatCannotBeStored(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := writeConfig(t, fmt.Sprintf("listen: off\nadmin: {listen: '127.0.0.1:0'}\nsources: [{name: shop, sqlite: {path: %q}}]\n"+
		"destinations: [{name: orders, from: earliest, log: {file: %q}}]\n", filepath.Join(dir, "shop.db"), filepath.Join(dir, "events")))
	massFailure(t, "sqlite:"+filepath.Join(dir, "shop.db"), 3)
	asUser(t, os.DevNull)
	relay := start(t, "run", "-c", file)
	t.Cleanup(func() { _ = relay.cmd.Wait() }) // killed by the test's context
	relay.wait(t, "cannot store the console's token")
	if status := statusOf(t, http.DefaultClient, http.MethodGet, relay.wait(t, consoleAnnouncement)+"/api/v1/status", ""); status != http.StatusUnauthorized {
		t.Errorf("status %d without a token", status)
	}
	testkit.Until(t, "the events are delivered", func() bool {
		events, _ := os.ReadFile(filepath.Join(dir, "events")) // it may not exist yet
		return strings.Count(string(events), "\n") == 3
	})

	// The link of console needs no file.
	output, stdout, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	console := startTo(t, stdout, nil, "console", "-c", file)
	t.Cleanup(func() { _ = console.cmd.Wait() }) // killed by the test's context
	_ = stdout.Close()                           // the child has its own descriptor
	line, _ := bufio.NewReader(output).ReadString('\n')
	followLink(t, strings.TrimPrefix(line, "console: "))
}
