package private

import (
	"net/http"
	"net/url"
	"strings"
)

// Transport sends a request for one of this user's consoles to the Server of its process, with the token.
// It sends any other request unchanged. It reads the files for each request, so that a command such as top
// continues after a reload or a restart.
type Transport struct {
	// Actor is the name to which the audit log attributes changes.
	Actor string
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, c := range readConsoles() {
		if c.serves(r.URL) && c.Ready(r.Context()) {
			client, redirected := c.Client(t.Actor), r.Clone(r.Context())
			redirected.URL.Scheme, redirected.URL.Host, redirected.Host = "https", c.Address, c.Address
			redirected.Header.Set("Authorization", "Bearer "+client.Token)
			return client.Transport.RoundTrip(redirected)
		}
	}
	return http.DefaultTransport.RoundTrip(r)
}

// serves reports whether u has the console's address.
func (c Console) serves(u *url.URL) bool {
	own, err := url.Parse(c.URL)
	if err != nil || own.Scheme != u.Scheme || own.Port() != u.Port() {
		return false
	}
	host := own.Hostname()
	return host == u.Hostname() || strings.EqualFold(u.Hostname(), "localhost") && (host == "127.0.0.1" || host == "::1")
}
