package cli

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// startDemo returns the link to a demo's console. The demo must end without losses.
func startDemo(t *testing.T) string {
	t.Helper()
	setenv(t, asProgram, "1")
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	output, out := io.Pipe()
	code, address, log := make(chan int, 1), make(chan string, 1), make(chan string, 1)
	go func() {
		defer out.Close()
		code <- runCommand(ctx, t, []string{"demo", "--assert", "--rate", "10"}, strings.NewReader(""), out, out)
	}()
	go func() {
		defer close(address)
		var all strings.Builder
		for lines := bufio.NewScanner(io.TeeReader(output, &all)); lines.Scan(); {
			if _, after, ok := strings.Cut(lines.Text(), "  console: "); ok {
				address <- after
			}
		}
		log <- all.String()
	}()
	t.Cleanup(func() {
		stop()
		if code := <-code; code != 0 || t.Failed() {
			t.Errorf("exit %d:\n%s", code, <-log)
		}
	})
	return <-address
}

func TestDemoConsole(t *testing.T) {
	testkit.Timed(t, "the demo")
	t.Parallel()
	console, browser := followLink(t, startDemo(t))
	read := func(response *http.Response, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v\n%s", response.Status, err, body)
		}
		return string(body)
	}
	await := func(path, pattern string) (match string) {
		t.Helper()
		testkit.Until(t, pattern+" on "+path, func() bool {
			match = regexp.MustCompile(pattern).FindString(read(browser.Get(console + path)))
			return match != ""
		})
		return match
	}
	await("/failures", "tax rates are missing")
	note := []string{"note", "billing", "--text", "vendor notified", "--server", console}
	if code := Run(t.Context(), note, strings.NewReader(""), t.Output(), t.Output()); code != 0 {
		t.Fatalf("outrider note: exit %d", code)
	}
	await("/failures?by=destination", "vendor notified")
	await("/keys", "account-17")
	await("/tasks?state=failed", "CheckAddress")
	await("/retention", "from_archive")
	await("/", "Throughput over time")
	id := await("/operations?state=awaiting_approval", `op-\w{16}`)
	read(browser.PostForm(console+"/actions/approve", url.Values{"subject": {id}}))
	await("/operations/"+id, `Succeeded <b class="good">`)

	// Neither a test message nor a pause may count as a violation when the demo ends.
	read(browser.PostForm(console+"/actions/test", url.Values{"subject": {"receiver"}}))
	read(browser.PostForm(console+"/actions/pause", url.Values{"subject": {"receiver"}}))
	await("/api/v1/events?limit=10&where=destination:receiver+state:pending", "next_cursor")
}
