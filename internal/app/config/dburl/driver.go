package dburl

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// merge combines the URL and the properties as the driver does.
func (j JDBC) merge() (*foreignURL, bool) {
	rest, borrowed := strings.CutPrefix(j.URL, "jdbc:mysql:") // MariaDB's driver can accept MySQL's scheme
	borrowed = borrowed && (strings.Contains(j.Driver, "MariaDB") || j.Driver == "" && strings.Contains(rest, "permitMysqlScheme"))
	if borrowed {
		j.URL = "jdbc:mariadb:" + rest
	}
	u, ok := parse(j.URL)
	if !ok || !u.jdbc {
		return nil, false
	}
	inURL := slices.Collect(maps.Keys(u.parameters))
	for name, value := range j.Properties {
		overrides := func(key string) bool { return key == name || u.scheme == "mariadb" && strings.EqualFold(key, name) }
		if (value != "" || name == "ssl") && (u.scheme == "mysql" || !slices.ContainsFunc(inURL, overrides)) {
			u.parameters.Set(name, value)
		}
	}
	switch u.scheme {
	case "mariadb":
		u.applyLegacyMariaDBTLS()
	case "mysql":
		u.dropMiscased("sslMode", "useSSL", "requireSSL", "verifyServerCertificate")
	default:
		u.dropMiscased("sslmode", "ssl")
	}
	if borrowed {
		u.scheme = "mysql"
	}
	return u, true
}

// applyLegacyMariaDBTLS replaces useSsl, which overrides sslMode in MariaDB's driver.
func (u *foreignURL) applyLegacyMariaDBTLS() {
	isSet := func(name string) bool {
		return u.parameters.Has(name) && slices.Contains([]string{"", "1", "true"}, u.parameters.Get(name))
	}
	if !isSet("useSsl") && !isSet("useSSL") {
		return
	}
	mode := "VERIFY_IDENTITY"
	if isSet("trustServerCertificate") {
		mode = "REQUIRED"
	}
	u.drop("useSsl sslMode trustServerCertificate")
	u.parameters.Set("sslMode", mode)
}

// dropMiscased removes the other spellings of names, which the driver ignores, unless they make TLS stricter.
func (u *foreignURL) dropMiscased(names ...string) {
	exact := u.clone()
	for key := range u.parameters {
		if i := slices.IndexFunc(names, func(name string) bool { return name != key && strings.EqualFold(name, key) }); i >= 0 {
			if exact.parameters.Del(key); u.parameters.Has(names[i]) {
				u.parameters.Del(key)
			}
		}
	}
	if exact.tls() >= u.tls() {
		*u = *exact
	}
}

func (u *foreignURL) clone() *foreignURL {
	c := *u
	c.parameters = maps.Clone(u.parameters)
	return &c
}

// TLS is the protection that a client asks for. A higher value is stricter.
type TLS int

// The values of TLS.
const (
	TLSDisabled TLS = iota
	TLSPreferred
	TLSRequired
	TLSVerifyCA
	TLSVerifyHost
)

func (t TLS) String() string {
	return [...]string{"disabled", "preferred", "required", "required with a verified certificate", "required with a verified host name"}[t]
}

// failoverMode matches the start of a URL such as jdbc:mysql:replication://.
var failoverMode = regexp.MustCompile(`^(jdbc:\w+)[:+][\w:+-]+://`)

// TLS returns the protection that the settings ask for, or TLSDisabled if the URL is not supported.
func (j JDBC) TLS() TLS {
	j.URL = failoverMode.ReplaceAllString(j.URL, "$1://")
	u, ok := j.merge()
	if !ok {
		return TLSDisabled
	}
	return u.tls()
}

func (u *foreignURL) tls() TLS {
	u = u.clone()
	var mode string
	if strings.HasPrefix(u.scheme, "postgres") {
		u.adaptPostgres("", TLSFiles{})
		mode = u.take("sslmode")
	} else {
		u.translateMySQL(Options{})
		if mode = u.take("ssl-mode"); mode == "" && u.parameters.Has("ssl-ca") {
			return TLSVerifyHost
		} else if mode == "" {
			return TLSDisabled
		}
	}
	switch mode = strings.ToLower(mode); {
	case strings.HasPrefix(mode, "disable"):
		return TLSDisabled
	case strings.HasPrefix(mode, "require"):
		return TLSRequired
	case !strings.HasPrefix(mode, "verify"):
		return TLSPreferred
	case strings.HasSuffix(mode, "ca"):
		return TLSVerifyCA
	}
	return TLSVerifyHost
}

// loginInAddress matches USER:PASSWORD@, and a password among the parameters of a MySQL host.
var loginInAddress = regexp.MustCompile(`(?i)\w*password\w*\s*=[^,)]*|[^,(\[]*@`)

// Address returns the hosts and the database of the URL, without the login and the parameters.
func (j JDBC) Address() string {
	address, _, _ := strings.Cut(j.URL, "?")
	if _, rest, ok := strings.Cut(address, "//"); ok {
		address = rest
	}
	return loginInAddress.ReplaceAllString(address, "")
}
