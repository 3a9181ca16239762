package faults

import "net/url"

// Plaintext turns off the TLS that a MySQL URL has by default, so that a proxy can read and count
// the requests. It does not change a URL that requires TLS.
func Plaintext(u *url.URL) {
	if query := u.Query(); u.Scheme == "mysql" && !query.Has("ssl-mode") {
		query.Set("tls", "false")
		u.RawQuery = query.Encode()
	}
}
