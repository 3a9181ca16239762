package config

import (
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
)

// NATS configures delivery to JetStream. A stream for the target subjects must already exist.
// Use at most one authentication method: `user` and `password`, `token`, `nkey_file` or
// `creds_file`.
type NATS struct {
	// List of server URLs, each as `nats://host:4222` or `tls://host:4222`.
	URLs []string `yaml:"urls" needed:"true"`

	// Connection name reported to the server.
	Name string `yaml:"client_name" default:"outrider"`

	// Expected stream. Publishing fails if the subject belongs to another stream.
	Stream string `yaml:"stream" means:"any stream"`

	// User name. Requires `password`.
	User string `yaml:"user" means:"none"`

	// Password. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Password Secret `yaml:"password" means:"none"`

	// Authentication token. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Token Secret `yaml:"token" means:"none"`

	// File that contains an NKey seed.
	NKeyFile Path `yaml:"nkey_file" means:"none"`

	// Credentials file that contains a user JWT and its seed.
	CredsFile Path `yaml:"creds_file" means:"none"`

	// Prefix of the reply subjects for acknowledgments. Set it if the user's subscribe permissions
	// require another prefix.
	InboxPrefix string `yaml:"inbox_prefix" default:"_INBOX"`

	// Enables TLS and verifies the server's certificate and host name. `tls: {}` uses the system's
	// CA certificates.
	TLS *TLS `yaml:"tls" means:"TLS if the URL or server requires it"`

	// Starts TLS before the server's greeting, for servers with `handshake_first`.
	TLSFirst bool `yaml:"tls_first" default:"false"`

	// Maximum time to wait for a message to be acknowledged.
	AckTimeout time.Duration `yaml:"ack_timeout" default:"5s" min:"10ms" max:"1h"`

	// Maximum number of unacknowledged messages per batch, with at most one per key.
	MaxInFlight int `yaml:"max_in_flight" default:"512" min:"1" max:"100000"`
}

func (c *NATS) traits() sinkTraits {
	return sinkTraits{
		schemes: []string{"nats"}, urlForm: "nats://host:4222/subject",
		starter: `nats:
      urls: {{list .URLs}}{{template "login" .}}`,
		tls: &c.TLS, password: c.Password, timeoutKey: "ack_timeout", timeout: c.AckTimeout, targetProblem: natsSubjectProblem,
		limits: inFlightLimit(c.MaxInFlight, 1),
		checkFiles: func(h hostChecker, path string) {
			h.readable(path+".nkey_file", c.NKeyFile)
			h.readable(path+".creds_file", c.CredsFile)
		},
	}
}

func (c *NATS) check(k *checker, path string, _ *Destination) {
	if !k.sound(path) {
		return
	}
	k.urls(path+".urls", c.URLs, "nats", "tls", "nats://host:4222", "user and password, token, nkey_file or creds_file")
	logins := 0
	for _, given := range []bool{c.User != "" || !c.Password.IsZero(), !c.Token.IsZero(), c.NKeyFile != "", c.CredsFile != ""} {
		if given {
			logins++
		}
	}
	if logins > 1 {
		k.bad(path, "has more than one authentication method; keep one of: user and password, token, nkey_file, creds_file")
	}
	k.login(path, c.User, c.Password)
	k.tls(path+".tls", c.TLS)
}

func (c *NATS) applyURL(u sinkURL) (err error) {
	c.URLs, c.User, c.Password, err = u.servers("nats://")
	return err
}

func (c *NATS) address(target string) string { return joinRedacted(c.URLs) + target }

func natsSubjectProblem(t route.Template) string {
	switch s := literals(t); {
	case strings.ContainsAny(s, " \t\r\n"):
		return "a NATS subject cannot contain white space"
	case strings.ContainsAny(s, "*>"):
		return "cannot publish to a NATS subject with a wildcard (* or >)"
	case strings.HasPrefix(s, "."), strings.HasSuffix(s, "."), strings.Contains(s, ".."):
		return "a NATS subject cannot have leading, trailing or consecutive dots"
	}
	return ""
}
