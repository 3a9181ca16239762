package auth

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

// parseAddress accepts an address with or without a port. It returns zero for other text.
func parseAddress(text string) netip.Addr {
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		return withPort.Addr().Unmap()
	}
	addr, _ := netip.ParseAddr(text)
	return addr.Unmap()
}

func (a *Authenticator) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(a.cfg.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(addr) })
}

func headerList(r *http.Request, name string) []string {
	var items []string
	for item := range strings.SplitSeq(strings.Join(r.Header.Values(name), ","), ",") {
		items = append(items, strings.TrimSpace(item))
	}
	return items
}

// Connection returns an anonymous caller with the client's address and protocol.
func (a *Authenticator) Connection(r *http.Request) web.Caller {
	addr := parseAddress(r.RemoteAddr)
	caller := web.Caller{Secure: r.TLS != nil || a.trusts(addr) && r.Header.Get("X-Forwarded-Proto") == "https"}
	// Each proxy appends its client. Entries before the last untrusted one can be forged.
	for _, hop := range slices.Backward(headerList(r, "X-Forwarded-For")) {
		client := parseAddress(hop)
		if !a.trusts(addr) || !client.IsValid() {
			break
		}
		addr = client
	}
	if addr.IsValid() {
		caller.Address = addr.String()
	}
	return caller
}

func (a *Authenticator) proxyUser(r *http.Request) (externalUser, bool) {
	if a.cfg.Proxy == nil || !a.trusts(parseAddress(r.RemoteAddr)) {
		return externalUser{}, false
	}
	// Two values mean that the proxy has kept a header from its client.
	names := r.Header.Values(a.cfg.Proxy.UserHeader)
	if len(names) != 1 || names[0] == "" {
		return externalUser{}, false
	}
	return externalUser{name: names[0], groups: headerList(r, a.cfg.Proxy.GroupsHeader)}, true
}

func hostname(host string) string {
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: host}).Hostname(), "."))
}

// CheckHost prevents DNS rebinding, in which another site's name resolves to this server.
// Only Proxy needs it by default, because such a site has neither a token nor the session cookie.
func (a *Authenticator) CheckHost(r *http.Request) error {
	host := hostname(r.Host)
	listed := slices.ContainsFunc(a.cfg.Hosts, func(h string) bool { return hostname(h) == host })
	if listed || host == "localhost" || parseAddress(host).IsValid() || len(a.cfg.Hosts) == 0 && a.cfg.Proxy == nil {
		return nil
	}
	return web.NewProblem(http.StatusForbidden, fmt.Sprintf("host %q is not allowed", host), "use the IP address, or add the name to admin.hosts")
}
