package pglogin

import (
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestParseDSNNamesTheCause(t *testing.T) {
	t.Parallel()
	const base = "postgres://app:hunter2@db/shop"
	for dsn, want := range map[string]string{
		base + "?sslmode=disable\r":                         "a line end",
		base + "\n":                                         "a line end",
		"postgres://app:hunter2\r\n@db/shop":                "a line end",
		base + "?connect_timeout=5&sslmode=strict":          "the setting sslmode is invalid",
		base + "?sslmode=disable&connect_timeout=5s":        "the setting connect_timeout is invalid",
		base + "?target_session_attrs=hunter2":              "the setting target_session_attrs is invalid",
		base + "?sslmode=verify-full&sslrootcert=/no/file":  "the setting sslrootcert is invalid",
		"host=db password=hunter2 sslmode=strict":           "the setting sslmode is invalid",
		"postgres://app:hunter2@db:port/shop?sslmode=allow": "percent-encoded",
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
