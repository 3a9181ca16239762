package embedded

import (
	"net/url"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// With sslmode=prefer, pg refuses a server that it cannot verify, and libpq connects without TLS.
func TestChildOfNodeVerifiesTheServer(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	u.RawQuery = "sslmode=prefer"
	refused := startChild(t, Settings{Mode: modeTest, Client: "node", DSN: u.String()}, time.Hour)
	refused.awaitEnd(false)
	refused.await("server refused TLS connection")
	startChild(t, Settings{Mode: modeRun, Client: "python", DSN: u.String()}, time.Hour).await(readyLine)
	startChild(t, Settings{Mode: modeRun, Client: "node", DSN: u.String() + "&uselibpqcompat=true"}, time.Hour).await(readyLine)
}
