package config

import (
	"net/url"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider/admin/access"
)

// SASL configures authentication to Kafka.
type SASL struct {
	// SASL mechanism. PLAIN and SCRAM require `user` and `password`, OAUTHBEARER requires `token`
	// or `oauth`, and AWS_MSK_IAM requires `aws`.
	Mechanism string `yaml:"mechanism" needed:"true" enum:"PLAIN|SCRAM-SHA-256|SCRAM-SHA-512|OAUTHBEARER|AWS_MSK_IAM"`

	// User name.
	User string `yaml:"user" means:"none"`

	// Password. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Password Secret `yaml:"password" means:"none"`

	// Access token. Secret; use `{file: PATH}` for a token that another process renews.
	Token Secret `yaml:"token" means:"none"`

	// Requests access tokens from an OAuth 2.0 provider.
	OAuth *OAuthClient `yaml:"oauth" means:"none"`

	// List of OAUTHBEARER extensions, each as `NAME=VALUE`.
	Extensions []string `yaml:"extensions" means:"none"`

	// Credentials for Amazon MSK.
	AWS *AWSLogin `yaml:"aws" means:"none"`
}

// OAuthClient configures the client credentials grant.
type OAuthClient struct {
	// Token endpoint. It must use `https://` unless the host is a loopback address.
	TokenURL string `yaml:"token_url" needed:"true"`

	// Client ID.
	ClientID string `yaml:"client_id" needed:"true"`

	// Client secret. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	ClientSecret Secret `yaml:"client_secret" needed:"true"`

	// List of scopes to request.
	Scopes []string `yaml:"scopes" means:"none"`

	// Value of the `audience` parameter, which some providers require.
	Audience string `yaml:"audience" means:"none"`

	// TLS settings for the token endpoint.
	TLS *TLS `yaml:"tls" means:"system CAs"`
}

var saslExtension = regexp.MustCompile(`^([A-Za-z]+)=[ -~]+$`)

func (k *checker) sasl(path string, c *Kafka) {
	s := c.SASL
	if s == nil || !k.sound(path) {
		return
	}
	var required, optional []string
	switch s.Mechanism {
	case "OAUTHBEARER":
		optional = []string{"token", "oauth", "extensions"}
		k.oauthBearer(path, s)
	case "AWS_MSK_IAM":
		required = []string{"aws"}
		k.awsLogin(path+".aws", s.AWS)
		if c.TLS == nil {
			k.bad(path+".mechanism", "AWS_MSK_IAM requires encryption; add tls: {} to the kafka block")
		}
	default:
		required = []string{"user", "password"}
	}
	for _, key := range (kinds{{"user", s.User != ""}, {"password", !s.Password.IsZero()}, {"token", !s.Token.IsZero()},
		{"oauth", s.OAuth != nil}, {"extensions", len(s.Extensions) > 0}, {"aws", s.AWS != nil}}) {
		switch isRequired := slices.Contains(required, key.name); {
		case isRequired && !key.given:
			k.bad(path, "the key %q is required for %s", key.name, s.Mechanism)
		case key.given && !isRequired && !slices.Contains(optional, key.name):
			k.bad(join(path, key.name), "is not used by %s; remove it", s.Mechanism)
		}
	}
}

func (k *checker) oauthBearer(path string, s *SASL) {
	k.oneOf(path, *s, kinds{{"token", !s.Token.IsZero()}, {"oauth", s.OAuth != nil}})
	for _, e := range s.Extensions {
		if m := saslExtension.FindStringSubmatch(e); m == nil || m[1] == "auth" {
			k.bad(path+".extensions", "contains %q; expected NAME=VALUE, with a name of letters other than auth", e)
		}
	}
	if s.OAuth == nil {
		return
	}
	k.tls(path+".oauth.tls", s.OAuth.TLS)
	if !isPrivateChannel(s.OAuth.TokenURL) {
		k.bad(path+".oauth.token_url", "must be an https:// URL without credentials")
	}
}

// serviceURL parses an HTTP URL without credentials, or returns nil.
func serviceURL(text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https" {
		return nil
	}
	return u
}

// isPrivateChannel reports whether text is a service URL that uses TLS or a loopback address.
func isPrivateChannel(text string) bool {
	u := serviceURL(text)
	return u != nil && (u.Scheme == "https" || access.IsLoopback(u.Hostname()))
}
