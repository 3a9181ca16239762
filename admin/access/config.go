package access

import (
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/secret"
)

// Config selects the authentication methods, which can be combined. With none,
// all clients are refused.
type Config struct {
	// Tokens are accepted as bearer tokens and on the sign-in page.
	Tokens []Credential
	// Users sign in with a password, or use HTTP basic authentication.
	Users []Credential
	// OIDC enables single sign-on.
	OIDC *OIDC
	// Proxy accepts the user that an authenticating proxy names. It requires TrustedProxies.
	Proxy *Proxy
	// Grants give roles to the users of OIDC and Proxy. A user without a grant is refused.
	Grants []Grant
	// Authenticate identifies a request by the application's own sign-in. If it
	// returns false, the other methods are tried.
	Authenticate func(*http.Request) (Principal, bool)

	// TrustedProxies may set X-Forwarded-For, X-Forwarded-Proto and the headers of Proxy.
	TrustedProxies []netip.Prefix
	// Hosts are the accepted names in the Host header, in addition to IP addresses and
	// "localhost". Default: none with Proxy, and otherwise all.
	Hosts []string
	// SessionTTL is the lifetime of a browser session. Default: 8 hours.
	SessionTTL time.Duration
}

// Enabled reports whether any authentication method is configured.
func (c Config) Enabled() bool {
	return len(c.Tokens)+len(c.Users) > 0 || c.OIDC != nil || c.Proxy != nil || c.Authenticate != nil
}

// Credential is the token or password of a principal.
type Credential struct {
	Principal
	// Hash is the result of HashToken or HashPassword.
	Hash string
}

// OIDC configures an OpenID Connect provider, which is contacted on first use.
type OIDC struct {
	// Issuer is the provider's URL. It must use HTTPS unless it is on loopback. Required.
	Issuer string
	// ClientID is required. ClientSecret is empty for a public client.
	ClientID, ClientSecret string
	// ClientSecretSource replaces ClientSecret. It is called for each sign-in.
	ClientSecretSource secret.Source
	// RedirectURL is the console's external URL followed by /login/callback. Required.
	RedirectURL string
	// Audience is required of bearer JWTs. Default: ClientID.
	Audience string
	// Scopes are requested in addition to "openid". Default: "email" and "profile".
	Scopes []string
	// NameClaim contains the principal's name. Default: "email".
	NameClaim string
	// GroupsClaim contains the groups. Dots select a nested claim. Default: "groups".
	GroupsClaim string
	// Programs recognizes the bearer JWTs of service accounts. Default: all tokens belong to users.
	Programs *Programs
}

// ProgramPrefix starts the name of a principal that [Programs] has recognized.
const ProgramPrefix = "program:"

// Programs distinguishes the tokens of programs from those of people. A program receives
// only the grants that name it in [Grant.Program].
type Programs struct {
	// NameClaim contains the program's name, such as "client_id". Required.
	NameClaim string
	// MarkerClaim is a string claim that only the tokens of programs have. By default,
	// a token belongs to a program if its subject equals NameClaim, as in RFC 9068.
	MarkerClaim string
	// MarkerValue is the required value of MarkerClaim. Default: any.
	MarkerValue string
}

// Proxy names the headers that an authenticating proxy sets. The proxy must remove
// them from the requests of its clients.
type Proxy struct {
	// UserHeader contains the principal's name. Required.
	UserHeader string
	// GroupsHeader contains comma-separated groups. Default: no groups.
	GroupsHeader string
}

// Grant gives a role to one user, group or program. A user receives the highest role of
// all matching grants, and the payload permission if any of them has it.
type Grant struct {
	// User is a name, compared without regard to case, or "*" for all users.
	// "*@example.com" matches the addresses in that domain that the OIDC provider has verified.
	// Any other asterisk is an ordinary character.
	User     string
	Group    string
	Role     Role
	Payloads bool
	// Program is the exact name of a program, without ProgramPrefix. It requires OIDC.Programs.
	Program string
}

// Domain returns the domain of a User of the form "*@DOMAIN" with one exact ASCII domain, and otherwise "".
func (g Grant) Domain() string {
	if domain, ok := strings.CutPrefix(g.User, "*@"); ok && domainName.MatchString(domain) {
		return domain
	}
	return ""
}
