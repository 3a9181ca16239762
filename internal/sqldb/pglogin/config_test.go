package pglogin

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

func TestSetDefaults(t *testing.T) {
	t.Setenv("PGAPPNAME", "")
	t.Setenv("PGCONNECT_TIMEOUT", "")
	for parameters, want := range map[string]struct {
		name    string
		timeout time.Duration
	}{
		"": {"outrider", 10 * time.Second},
		"application_name=billing connect_timeout=3 client_encoding=LATIN1": {"billing", 3 * time.Second},
	} {
		c, err := pgx.ParseConfig("host=127.0.0.1 " + parameters)
		if err != nil {
			t.Fatal(err)
		}
		SetDefaults(c)
		if p := c.RuntimeParams; p["application_name"] != want.name || p["client_encoding"] != "UTF8" || c.ConnectTimeout != want.timeout {
			t.Errorf("%q: got %v and timeout %v, want %+v and UTF8", parameters, p, c.ConnectTimeout, want)
		}
	}
}

func TestHasUnescapedPassword(t *testing.T) {
	for dsn, want := range map[string]bool{
		"postgres://app:a@b@db/shop":                   true,
		"postgresql://app:1/b@db:5432/shop":            true,
		"postgres://app:a%40b%2Fc@db:5432/shop":        false,
		"postgres://db:5432/shop?user=app@example/ops": false,
		"host=db password=a@b/c":                       false,
	} {
		if got := HasUnescapedPassword(dsn); got != want {
			t.Errorf("HasUnescapedPassword(%q) = %v", dsn, got)
		}
	}
}
