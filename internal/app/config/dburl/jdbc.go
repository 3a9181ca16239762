package dburl

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// JDBC is the connection of a Java application.
type JDBC struct {
	URL string `json:"url"`
	// Driver is the name that the driver reports. If it is empty, the URL selects the driver.
	Driver string `json:"driver"`
	// Properties are those of the driver, such as user and password. They override the URL's
	// parameters in MySQL Connector/J, and the parameters override them in the other drivers.
	Properties map[string]string `json:"properties"`
	// User and Password, unless User is empty, override both.
	User     string `json:"user"`
	Password string `json:"password"`
	// Database and SearchPath are set if the application changes them after it has connected.
	Database   string `json:"database"`
	SearchPath string `json:"search_path"`
	// OmitSearchPath leaves the search path out of the DSN, for a pooler that does not pass it on.
	OmitSearchPath bool `json:"-"`
}

// TLSFiles are the PEM files that take the place of Java's key stores. Any can be empty.
type TLSFiles struct{ CA, Cert, Key string }

// nativeParameters are those that Translate produces or keeps, and that the stores know.
var nativeParameters = map[bool][]string{
	true:  strings.Fields("search_path connect_timeout channel_binding target_session_attrs options sslmode sslrootcert sslcert sslkey sslnegotiation"),
	false: strings.Fields("timeout socket ssl-mode ssl-ca"),
}

// connectionParameter matches the parameters of the JDBC drivers that affect the address, the login or TLS.
var connectionParameter = regexp.MustCompile(`(?i)ssl|tls|certificate|keystore|truststore|keypassword|cipher|serverrsa|auth|gss|kerberos|jaas|krb|spnego|` +
	`principal|credential|password|passfile|^service$|socketfactory|socks|proxy|pipe|^localsocket$|dnssrv|^(pg)?(host|port|dbname)$|wrapperplugins|propertiestransform`)

// keyStoreParameters are replaced by TLSFiles.
const keyStoreParameters = `trustCertificateKeyStoreUrl trustCertificateKeyStoreType trustCertificateKeyStorePassword trustStore trustStoreType trustStorePassword
	clientCertificateKeyStoreUrl clientCertificateKeyStoreType clientCertificateKeyStorePassword keyStore keyStoreType keyStorePassword keyPassword
	fallbackToSystemTrustStore fallbackToSystemKeyStore`

// DSN returns the native URL. Unlike Translate, it drops every parameter that does not concern the
// address, the login or TLS, and refuses those that do and have no equivalent.
func (j JDBC) DSN(files TLSFiles) (string, error) {
	u, ok := j.merge()
	if !ok {
		scheme := regexp.MustCompile(`^jdbc(:[\w-]+){1,2}`).FindString(j.URL)
		return "", fmt.Errorf("the URL %s... is not supported; expected jdbc:postgresql://, jdbc:mysql:// or jdbc:mariadb://", scheme)
	}
	if j.User != "" {
		u.drop("user password")
		u.parameters.Set("user", j.User)
		u.parameters.Set("password", j.Password)
	}
	hosts, _, _ := strings.Cut(u.location, "/")
	if j.Database != "" {
		u.location = hosts + "/" + url.PathEscape(j.Database)
	}
	u.moveLogin()
	postgres := strings.HasPrefix(u.scheme, "postgres")
	if postgres {
		u.adaptPostgres(j.SearchPath, files)
	} else if strings.ContainsAny(hosts, ",(") {
		return "", errors.New("the URL has several hosts or a host with parameters; expected the primary's host and port")
	} else {
		u.translateMySQL(Options{})
	}
	if j.OmitSearchPath {
		u.take("search_path")
	}
	u.drop(keyStoreParameters)
	for _, name := range slices.Sorted(maps.Keys(u.parameters)) {
		value := u.take(name)
		switch {
		case slices.Contains(nativeParameters[postgres], strings.ToLower(name)):
			u.setDefault(strings.ToLower(name), value)
		case connectionParameter.MatchString(name) && !isHarmless(name, value):
			return "", fmt.Errorf("the JDBC setting %s has no equivalent in Outrider", name)
		}
	}
	if !postgres {
		u.addMySQLFiles(files)
	}
	return u.String(), nil
}

var loginPlugin = regexp.MustCompile(`(?i)iam|secret|auth|okta`)

// isHarmless reports a setting that asks for what the stores do anyway.
func isHarmless(name, value string) bool {
	switch strings.ToLower(name) {
	case "enabledtlsprotocols", "tlsversions", "enabledsslprotocolsuites":
		return strings.Contains(value, "TLSv1.2")
	case "gssencmode":
		return value != "require"
	case "wrapperplugins": // of the AWS wrapper
		return !loginPlugin.MatchString(value)
	}
	return name == "sslResponseTimeout"
}

func (u *foreignURL) adaptPostgres(searchPath string, files TLSFiles) {
	javaTrust := u.parameters.Get("sslfactory") == "org.postgresql.ssl.DefaultJavaSSLFactory"
	u.translatePostgres()
	if searchPath != "" {
		u.parameters.Set("search_path", searchPath)
	}
	if javaTrust { // that factory verifies the certificate in every mode
		u.parameters.Set("sslrootcert", files.CA)
		if !strings.HasPrefix(u.parameters.Get("sslmode"), "verify") && u.parameters.Get("sslmode") != "disable" {
			u.parameters.Set("sslmode", "verify-ca")
		}
	}
	if files.Key != "" {
		u.take("sslpassword")
		u.parameters.Set("sslcert", files.Cert)
		u.parameters.Set("sslkey", files.Key)
	}
}

func (u *foreignURL) addMySQLFiles(files TLSFiles) {
	mode := strings.ToLower(u.parameters.Get("ssl-mode"))
	if strings.HasPrefix(mode, "verify") {
		u.setDefault("ssl-ca", files.CA)
	}
	if files.Key != "" && mode != "" && !strings.HasPrefix(mode, "disable") {
		if strings.HasPrefix(mode, "prefer") {
			u.parameters.Set("ssl-mode", "REQUIRED")
		}
		u.parameters.Set("ssl-cert", files.Cert)
		u.parameters.Set("ssl-key", files.Key)
	}
}
