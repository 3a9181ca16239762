package pglogin

import (
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestParseDSNGivesAHintWithoutThePassword(t *testing.T) {
	t.Parallel()
	const base = "postgres://app:hunter2@db/shop"
	for dsn, want := range map[string]string{
		base + "?sslmode=disable\r":                         "a line end",
		base + "\n":                                         "a line end",
		"postgres://app:hunter2\r\n@db/shop":                "a line end",
		base + "?connect_timeout=5&sslmode=strict":          "sslmode",
		base + "?sslmode=disable&connect_timeout=5s":        "check parameters",
		base + "?target_session_attrs=hunter2":              "check parameters",
		base + "?sslmode=verify-full&sslrootcert=/no/file":  "open /no/file",
		base + "?sslcert=/no/cert&sslkey=/no/key":           "open /no/key",
		"host=db password=hunter2 sslmode=strict":           "sslmode",
		"postgres://app:hunter2@db:port/shop?sslmode=allow": "percent-encoded",
		"postgres://app:hunter2%zz@db/shop":                 "percent-encoded",
		"postgres://app:top@hunter2@db/shop":                "percent-encoded",
		"host=db password='top hunter2":                     "postgres://USER",
		"host=db password=top hunter2":                      "postgres://USER",
	} {
		_, err := ParseDSN(dsn)
		if !errors.Is(err, ErrDSN) {
			t.Errorf("%q: %v", dsn, err)
		} else if text := err.Error() + outrider.Hint(err); !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
			t.Errorf("%q: %s", dsn, text)
		}
	}
	if _, err := ParseDSN("host=db\nuser=app\n"); err != nil {
		t.Error("line ends separate keywords: ", err)
	}
}
