package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// canary is in every part of every credential below, so that a partial leak is found too.
const canary = "s3cr3t"

// urlsWithCredentials returns valid and malformed URLs of a server that closes every connection.
func urlsWithCredentials(t *testing.T, schemes ...string) []string {
	t.Helper()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ReadTimeout = 1
	server.Start()
	t.Cleanup(server.Close)
	fill := strings.NewReplacer("$", canary, "HOST", server.Listener.Addr().String())
	var urls []string
	for _, scheme := range schemes {
		for _, rest := range []string{
			"u:$@HOST/x", "u:$@HOST", "u:$%zz$@HOST/x", "u:$/$@HOST/x", "u:$?$@HOST/x", "u:$#$@HOST/x", "u:$@$@HOST/x",
			`u:$"  $@HOST/x`, "u:$@HOST/{x", "HOST/x?password=$", "HOST/{header.x}?token=$",
		} {
			urls = append(urls, scheme+fill.Replace(rest))
		}
	}
	return urls
}

func wantNoCredentials(t *testing.T, input string, args ...string) {
	t.Helper()
	var out strings.Builder
	Run(t.Context(), args, strings.NewReader(""), &out, &out)
	if strings.Contains(out.String(), canary) || out.Len() == 0 {
		t.Errorf("%s with %s: %s", args[0], input, out.String())
	}
}

func TestDatabaseArgumentsDoNotLeakCredentials(t *testing.T) {
	for _, url := range urlsWithCredentials(t, "postgres://", "mysql://", "oracle://", "jdbc:mysql://", "") {
		wantNoCredentials(t, url, "status", "--db", url)
		wantNoCredentials(t, url, "migrate", "up", "--db="+url, "-o", "json")
		t.Setenv("OUTRIDER_DB", url)
		wantNoCredentials(t, url, "dev", "--to", "log:")
	}
}

func TestMisplacedArgumentsDoNotLeakCredentials(t *testing.T) {
	for _, url := range urlsWithCredentials(t, "postgres://") {
		wantNoCredentials(t, url, "status", url)
		wantNoCredentials(t, url, "status", "--config="+url)
		t.Setenv("OUTRIDER_CONFIG", url)
		wantNoCredentials(t, url, "run")
	}
}

func TestDestinationArgumentsDoNotLeakCredentials(t *testing.T) {
	t.Parallel()
	db := "sqlite:" + t.TempDir() // not a file, so dev also ends when the destination is valid
	for _, url := range urlsWithCredentials(t, "kafka://", "amqp://", "amqps://", "nats://", "redis://", "https://", "") {
		wantNoCredentials(t, url, "dev", "--db", db, "--to", url)
	}
}

func TestSuggestedCommandsDoNotLeakCredentials(t *testing.T) {
	t.Parallel()
	dsn := testdb.WithParams(testdb.Postgres(t), "sslpassword="+canary)
	wantNoCredentials(t, dsn, "status", "--db", dsn)
	wantNoCredentials(t, dsn, "migrate", "up", "--db", dsn)
}

func TestSettingsDoNotLeakCredentials(t *testing.T) {
	const sqlite, log = "sqlite: {path: a.db}", "log: {}"
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	for _, c := range []struct{ scheme, source, destination string }{
		{"postgres://", "postgres: {dsn: URL}", log},
		{"postgres://", "postgres: {dsn: {env: URL}}", log},
		{"postgres://", "postgres: {dsn: {file: URL}}", log},
		{"mysql://", "mysql: {dsn: URL}", log},
		{"libsql://", "sqlite: {path: URL}", log},
		{"https://", sqlite, "http: {}, to: URL"},
		{"https://", sqlite, "http: {}, routes: [{to: URL}]"},
		{"https://", sqlite, "http: {}, to: 'https://localhost/', dead_letter: URL"},
		{"https://", sqlite, "http: {allow: [URL]}, to: 'https://localhost/'"},
		{"", sqlite, "http: {}, to: URL"},
		{"kafka://", sqlite, "kafka: {brokers: [URL]}, to: URL"},
		{"amqp://", sqlite, "rabbitmq: {urls: [URL]}, to: a/b"},
		{"nats://", sqlite, "nats: {urls: [URL]}, to: a"},
		{"redis://", sqlite, "redis: {addresses: [URL]}, to: a"},
	} {
		for _, url := range urlsWithCredentials(t, c.scheme) {
			t.Setenv("SETTING", url)
			text := fmt.Sprintf("{sources: [{name: s, %s}], destinations: [{name: d, %s}]}", c.source, c.destination)
			for value, args := range map[string][]string{url: {"config", "validate", "-o", "json"}, "${SETTING}": {"route", "test", "--type", "T"}} {
				if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "URL", "'"+value+"'")), 0o600); err != nil {
					t.Fatal(err)
				}
				wantNoCredentials(t, url+" in "+text, append(args, "-c", file)...)
			}
		}
	}
}
