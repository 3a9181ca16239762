package redact

import (
	"fmt"
	"strings"
	"testing"
)

func TestCredentialsAreMasked(t *testing.T) {
	check := func(form string, secrets ...string) {
		for _, secret := range secrets {
			in, want := strings.ReplaceAll(form, "$", secret), strings.ReplaceAll(form, "$", mask)
			if got := URL(in); got != want {
				t.Errorf("URL(%q) = %q, want %q", in, got, want)
			}
			const message = "open %s: %[1]q is invalid"
			if got := Replacer(in).Replace(fmt.Sprintf(message, in)); got != fmt.Sprintf(message, want) {
				t.Errorf("a message that quotes %q became %s", in, got)
			}
		}
	}
	for _, form := range []string{"postgres://u:$@h/d", "https://u:$@h/{type}", "redis://:$@h:1/s", "jdbc:mysql://u:$@h/d?a=b", "u:$@tcp(h:1)/d", " amqp://u:$@h"} {
		check(form, "p", "p%zz", "p/w", "p?w=1", "p#w", "p@w", "p@w/x", "p:w", `p "w\`, "p{w", "token=p&w")
	}
	check("postgres://u:$@h/d", "1/w", "1#w", "1?w=x")
	check("nats://$@h:1", "t")
	check("postgres://u:$@h:1/d?sslpassword=$&application_name=a@b", "p", "p@w")
	check("https://h/p?access_token=$&a=b&sig=$", "p", "p'w")
	check("host=::1 user=a@b password = $ dbname=d", "p", "p&w", `p\ w`, `'p \' w'`, "p:w@x")
}

// Commands printed for the user to run contain these.
func TestURLWithoutCredentialsIsUnchanged(t *testing.T) {
	for _, s := range []string{
		"", "postgres://u@h:1/d?user=a@b", "postgres://u@[::1]:1/d", "mysql://u@h:1/d?ssl-key=/a@b/key.pem", "sqlite:a@b.db",
		"https://h:1/@a?key={key}", "amqp://h:1/{type}", "host=h sslkey=k passfile=f", "a@example.com",
	} {
		if got := URL(s); got != s {
			t.Errorf("URL(%q) = %q", s, got)
		}
	}
}
