package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
)

// HTTP configures webhook requests. The URLs come from the destination's `to` or `routes`.
type HTTP struct {
	// Request format. `webhook` sends the payload as the body, with Standard Webhooks headers.
	// `cloudevents` is CloudEvents binary mode (attributes as headers). `cloudevents-json` is
	// structured mode (one JSON object).
	Format string `yaml:"format" default:"webhook" enum:"webhook|cloudevents|cloudevents-json"`

	// URI that identifies the sender in the CloudEvents `source` attribute.
	Source string `yaml:"event_source" default:"/outrider"`

	// List of signing keys: `whsec_` (HMAC-SHA256) or `whsk_` (Ed25519), followed by the key in
	// base64. To rotate a key, list both the old and the new one. Secret; prefer `{env: NAME}` or
	// `{file: PATH}`.
	Secrets []Secret `yaml:"secrets" means:"requests are not signed"`

	// Headers added to every request, such as Authorization.
	Headers []Header `yaml:"headers" means:"none"`

	// List of non-public networks that the relay may connect to, such as
	// `[10.0.0.0/8, 127.0.0.1/32]`.
	Allow []string `yaml:"allow" means:"public addresses only"`

	// Status codes that count as a successful delivery, such as `[200, 202]`.
	Success []int `yaml:"success" means:"200 to 299"`

	// Content type required of a successful response, such as `application/json`. Status 204 is exempt.
	// An HTML page, such as a login page, is a failed attempt unless this is `text/html`.
	AnswerType string `yaml:"answer_type" means:"any"`

	// TLS settings for `https://` URLs.
	TLS *TLS `yaml:"tls" means:"system CAs"`

	// Timeout for one request, from connecting to the end of the response.
	Timeout time.Duration `yaml:"timeout" default:"15s" min:"10ms" max:"1h"`

	// Maximum number of concurrent requests per host.
	MaxPerHost int `yaml:"max_per_host" default:"64" min:"1" max:"100000"`

	// Maximum number of requests per second to each host, per relay.
	MaxPerSecond int `yaml:"max_per_second" means:"no limit" min:"0" max:"1000000"`

	// Maximum number of requests per batch that are in progress or queued for a host, with at most
	// one per key.
	MaxInFlight int `yaml:"max_in_flight" default:"512" min:"1" max:"100000"`
}

// Header defines an HTTP request header.
type Header struct {
	// Header name.
	Name string `yaml:"name" needed:"true"`

	// Header value. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Value Secret `yaml:"value" needed:"true"`
}

func (c *HTTP) traits() sinkTraits {
	limits := inFlightLimit(min(c.MaxInFlight, c.MaxPerHost), 1)
	if limits.PerSecond = c.MaxPerSecond; c.MaxPerHost <= c.MaxInFlight {
		limits.ConcurrencySetting = "max_per_host"
	}
	return sinkTraits{
		schemes: []string{"http", "https"}, urlForm: "https://host/path",
		starter: `http:
      # Non-public networks that the relay may connect to, such as 10.0.0.0/8.
      allow: {{list .Allow}}
      # To sign requests:
      # secrets: [{env: WEBHOOK_SECRET}]`,
		tls: &c.TLS, timeoutKey: "timeout", timeout: c.Timeout, cloudEvents: isCloudEvents(c.Format),
		limits:      limits,
		targetIsURL: true, targetProblem: httpURLProblem, advise: c.advise,
	}
}

func (c *HTTP) check(k *checker, path string, _ *Destination) {
	for i, a := range c.Allow {
		if _, err := netip.ParsePrefix(a); err != nil && k.sound(fmt.Sprintf("%s.allow[%d]", path, i)) {
			k.bad(fmt.Sprintf("%s.allow[%d]", path, i), "is %q; expected a CIDR range such as 10.0.0.0/8, or 127.0.0.1/32 for one address", a)
		}
	}
	k.tls(path+".tls", c.TLS)
}

func (c *HTTP) advise(a *advisor, path string, d Destination) {
	if d.To == nil || len(c.Allow) > 0 {
		return
	}
	if u, err := url.Parse(constantOrigin.FindString(d.To.String())); err == nil {
		if network, ok := privateNetwork(u); ok {
			a.warn(CodeConflict, path+".to", u.Hostname()+" is not a public address, so the relay sends nothing to it",
				fmt.Sprintf(`to permit it, add allow: ["%s"] under http`, network))
		}
	}
}

// privateNetwork returns the entry of allow for a URL whose host is a loopback or private address.
func privateNetwork(u *url.URL) (netip.Prefix, bool) {
	ip, err := netip.ParseAddr(strings.Replace(u.Hostname(), "localhost", "127.0.0.1", 1))
	return netip.PrefixFrom(ip, ip.BitLen()), err == nil && (ip.IsLoopback() || ip.IsPrivate())
}

func (c *HTTP) applyURL(u sinkURL) error {
	c.Allow = []string{"127.0.0.0/8", "::1/128"} // the user chose the URL on this host
	_, _, _, err := u.servers("")
	return err
}

func (*HTTP) address(target string) string { return strings.TrimPrefix(cmp.Or(target, "/http:"), "/") }

func httpURLProblem(t route.Template) string {
	if strings.HasPrefix(t.String(), "{") {
		return "" // the event provides the whole URL
	}
	u, err := url.Parse(literals(t))
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return "expected an HTTP URL, such as https://host/path"
	case u.User != nil:
		return "the URL must not contain credentials; set Authorization under http.headers"
	}
	return ""
}
