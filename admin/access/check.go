package access

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"
)

// ConfigError describes one invalid setting.
type ConfigError struct {
	// Path is the setting's key in a configuration file, such as "tokens[0].hash".
	Path    string
	Message string
}

func (e ConfigError) Error() string { return e.Path + ": " + e.Message }

const maxName = 200

var (
	tokenHash  = regexp.MustCompile(`^(?i)sha256:[0-9a-f]{64}$`)
	headerName = regexp.MustCompile(`^[\w-]+$`)
	domainName = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`)
	hostName   = regexp.MustCompile(`^[\w.-]+(:\d+)?$`)
)

// Check returns all invalid settings. It performs no I/O.
func (c Config) Check() []ConfigError {
	var k checker
	k.tokens(c.Tokens)
	k.users(c.Users)
	if c.OIDC != nil {
		k.oidc(*c.OIDC)
	}
	if p := c.Proxy; p != nil {
		k.require(headerName.MatchString(p.UserHeader), "proxy.user_header", "expected a header name, such as X-Forwarded-Email")
		k.require(p.GroupsHeader == "" || headerName.MatchString(p.GroupsHeader), "proxy.groups_header", "expected a header name")
		k.require(len(c.TrustedProxies) > 0, "proxy", "requires trusted_proxies, the addresses that the proxy connects from")
	}
	k.require(len(c.Grants) > 0 || c.OIDC == nil && c.Proxy == nil, "grants", "is required with oidc or proxy; a user without a grant is refused")
	for i, g := range c.Grants {
		k.grant(fmt.Sprintf("grants[%d]", i), g, c.OIDC)
	}
	for i, network := range c.TrustedProxies {
		k.require(network.Bits() > 0, fmt.Sprintf("trusted_proxies[%d]", i), "expected an IP address, or a CIDR network other than /0")
	}
	for i, host := range c.Hosts {
		k.require(hostName.MatchString(host), fmt.Sprintf("hosts[%d]", i), "expected a host name, without a scheme, path or wildcard")
	}
	k.require(c.SessionTTL >= 0, "session_ttl", "must not be negative")
	return k
}

type checker []ConfigError

func (k *checker) require(ok bool, path, message string) {
	if !ok {
		*k = append(*k, ConfigError{path, message})
	}
}

func (k *checker) role(path string, r Role) {
	k.require(r.Valid(), path+".role", "expected viewer, operator, approver or admin")
}

func (k *checker) principal(path string, p Principal) {
	k.require(ValidName(p.Name), path+".name", fmt.Sprintf("expected 1 to %d bytes of printable text", maxName))
	k.role(path, p.Role)
}

func (k *checker) tokens(tokens []Credential) {
	seen := map[string]bool{}
	for i, t := range tokens {
		path, hash := fmt.Sprintf("tokens[%d]", i), strings.ToLower(t.Hash)
		k.principal(path, t.Principal)
		k.require(tokenHash.MatchString(hash), path+".hash", "expected sha256: and 64 hexadecimal digits, not the token itself; run: outrider access token NAME")
		k.require(hash != HashToken(""), path+".hash", "is the hash of an empty token")
		k.require(!seen[hash], path+".hash", "is already used by another token")
		seen[hash] = true
	}
}

func (k *checker) users(users []Credential) {
	seen := map[string]bool{}
	for i, u := range users {
		path, name := fmt.Sprintf("users[%d]", i), strings.ToLower(u.Name)
		k.principal(path, u.Principal)
		_, err := bcrypt.Cost([]byte(u.Hash))
		k.require(err == nil, path+".hash", "expected a bcrypt hash, not the password itself; run: outrider access user NAME")
		k.require(!strings.Contains(name, ":"), path+".name", "must not contain a colon")
		k.require(!seen[name], path+".name", "is already used by another user")
		seen[name] = true
	}
}

func (k *checker) oidc(o OIDC) {
	k.require(secureURL(o.Issuer), "oidc.issuer", "expected an https URL, or an http URL on loopback")
	k.require(o.ClientID != "", "oidc.client_id", "is required")
	k.require(secureURL(o.RedirectURL) && strings.HasSuffix(o.RedirectURL, "/login/callback"),
		"oidc.redirect_url", "expected the console's https URL followed by /login/callback")
	if o.Programs != nil {
		k.programs(*o.Programs)
	}
}

// claimsOfPeople are standard or well-known claims in the tokens of people.
var claimsOfPeople = []string{"iss", "sub", "aud", "azp", "jti", "typ", "scope", "scp", "email", "name", "preferred_username", "oid", "tid", "appid", "cid"}

func (k *checker) programs(p Programs) {
	k.require(p.NameClaim != "", "oidc.programs.name_claim", "is required")
	k.require(p.MarkerClaim != "" || p.NameClaim != "sub", "oidc.programs.marker_claim", "is required with name_claim: sub")
	k.require(p.MarkerClaim != "" || p.MarkerValue == "", "oidc.programs.marker_value", "requires marker_claim")
	k.require(!slices.Contains(claimsOfPeople, p.MarkerClaim), "oidc.programs.marker_claim",
		"is also in the tokens of people; use client_id for Keycloak, or idtyp with marker_value: app for Entra ID")
	k.require(p.MarkerClaim != "idtyp" || p.MarkerValue == "app", "oidc.programs.marker_value", "must be app, because the tokens of people can also have idtyp")
}

func (k *checker) grant(path string, g Grant, o *OIDC) {
	subjects := slices.DeleteFunc([]string{g.User, g.Group, g.Program}, func(s string) bool { return s == "" })
	k.require(len(subjects) == 1, path, "set exactly one of user, group and program")
	k.role(path, g.Role)
	hasPrograms := o != nil && o.Programs != nil
	if g.Program != "" {
		k.require(hasPrograms, path+".program", "requires oidc.programs")
		k.require(!strings.Contains(g.Program, "*") && !strings.HasPrefix(g.Program, ProgramPrefix), path+".program",
			"expected the exact name of one program, without "+ProgramPrefix)
	}
	k.require(!hasPrograms || !strings.HasPrefix(g.User, ProgramPrefix), path+".user", "does not match programs; use program instead")
}

func secureURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && u.User == nil && (u.Scheme == "https" || u.Scheme == "http" && IsLoopback(u.Hostname()))
}

// ValidName reports whether a principal's name has 1 to 200 bytes of printable text.
func ValidName(name string) bool {
	return strings.TrimSpace(name) != "" && len(name) <= maxName && utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}

// IsLoopback reports whether host, which has no port, is "localhost" or a loopback address.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && addr.IsLoopback()
}
