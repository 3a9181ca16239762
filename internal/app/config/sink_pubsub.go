package config

import (
	"cmp"
	"errors"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/pubsubname"
	"github.com/outrider-dev/outrider/route"
)

// PubSub configures delivery to Google Cloud Pub/Sub. The topics must already exist. Set exactly
// one of `default_credentials`, `credentials_file` and `emulator`.
type PubSub struct {
	// ID of the project that contains the topics.
	Project string `yaml:"project" needed:"true"`

	// Region to publish in, such as `us-east1`. Pub/Sub preserves order only within one region, so ordering
	// keys require `region`, `endpoint` or `emulator`.
	Region string `yaml:"region" means:"the global endpoint"`

	// `host:port` of another endpoint, such as a regional or private one. Not with `region`.
	Endpoint string `yaml:"endpoint" means:"that of the region"`

	// Uses Application Default Credentials, which include Workload Identity and the service account
	// of a virtual machine.
	DefaultCredentials bool `yaml:"default_credentials" default:"false"`

	// Service account key or workload identity federation configuration. The relay reads the file
	// again when it changes.
	CredentialsFile Path `yaml:"credentials_file" means:"none"`

	// `host:port` of an emulator. The connection has no encryption and no credentials.
	Emulator string `yaml:"emulator" means:"none"`

	// TLS settings for an endpoint with a private CA.
	TLS *TLS `yaml:"tls" means:"system CAs"`

	// Sends each event's key as the ordering key. If false, the key is the attribute `key`, events
	// of different keys share requests, and subscribers receive them in any order.
	OrderingKeys bool `yaml:"ordering_keys" default:"true"`

	// Maximum time to wait for a response or an access token.
	Timeout time.Duration `yaml:"timeout" default:"10s" min:"10ms" max:"1h"`

	// Maximum number of concurrent requests, with at most one per ordering key.
	MaxInFlight int `yaml:"max_in_flight" default:"400" min:"1" max:"10000"`
}

func (c *PubSub) traits() sinkTraits {
	return sinkTraits{
		schemes: []string{"pubsub"}, urlForm: "pubsub://project/topic?region=us-east1", hasQuery: true,
		starter: `pubsub:
      project: {{text .Project}}
{{- if .Region}}
      region: {{text .Region}}
{{- end}}
{{- if .Emulator}}
      emulator: {{text .Emulator}}
{{- else}}
      default_credentials: true
{{- end}}`,
		traceName: "gcp_pubsub", tls: &c.TLS, timeoutKey: "timeout", timeout: c.Timeout, targetProblem: pubSubTopicProblem,
		limits: inFlightLimit(c.MaxInFlight, 1),
		checkFiles: func(h hostChecker, path string) {
			if info, err := os.Stat(string(c.CredentialsFile)); err == nil && !info.Mode().IsRegular() {
				h.bad(path+".credentials_file", "%s is not a regular file", c.CredentialsFile)
				return
			}
			h.readable(path+".credentials_file", c.CredentialsFile)
		},
	}
}

func (c *PubSub) check(k *checker, path string, _ *Destination) {
	if !k.sound(path) {
		return
	}
	switch hasLogin := c.DefaultCredentials || c.CredentialsFile != ""; {
	case !pubsubname.IsProject(c.Project):
		k.bad(path+".project", "is not a project ID; expected a name such as my-project")
	case c.Region != "" && !pubsubname.IsRegion(c.Region):
		k.bad(path+".region", "is not a region; expected a name such as us-east1")
	case c.Endpoint != "" && !pubsubname.IsAddress(c.Endpoint):
		k.bad(path+".endpoint", "is not an address; expected host:port")
	case c.Emulator != "" && !pubsubname.IsAddress(c.Emulator):
		k.bad(path+".emulator", "is not an address; expected host:port")
	case c.Region != "" && c.Endpoint != "":
		k.bad(path+".endpoint", "cannot be combined with region; remove one of them")
	case c.Emulator != "" && (hasLogin || c.Region != "" || c.Endpoint != "" || c.TLS != nil):
		k.bad(path+".emulator", "cannot be combined with region, endpoint, tls or credentials")
	case c.DefaultCredentials && c.CredentialsFile != "":
		k.bad(path+".credentials_file", "cannot be combined with default_credentials; remove one of them")
	case c.Emulator == "" && !hasLogin:
		k.bad(path, "has no credentials; set default_credentials: true, credentials_file or emulator")
	case c.OrderingKeys && cmp.Or(c.Region, c.Emulator, c.Endpoint, pubsubname.GlobalEndpoint) == pubsubname.GlobalEndpoint:
		k.bad(path, `uses the global endpoint, which does not preserve the order of a key; add "region: us-east1" with the same region for all relays `+
			`(in a URL, ?region=us-east1), or "ordering_keys: false" if no subscriber needs the order`)
	}
	k.tls(path+".tls", c.TLS)
}

// applyURL reads pubsub://PROJECT/TOPIC?region=REGION, or ?emulator=HOST:PORT. Like Google's
// clients, it observes PUBSUB_EMULATOR_HOST.
func (c *PubSub) applyURL(u sinkURL) error {
	options, err := url.ParseQuery(u.query)
	for name, values := range options {
		if name != "region" && name != "emulator" || len(values) > 1 || values[0] == "" {
			err = errors.ErrUnsupported
		}
	}
	if err != nil {
		return outrider.WithHint(errors.New("the destination URL has an unknown, empty or repeated option"),
			"use pubsub://project/topic?region=us-east1 or pubsub://project/topic?emulator=localhost:8085")
	}
	c.Project, c.Emulator = u.hosts, cmp.Or(options.Get("emulator"), os.Getenv("PUBSUB_EMULATOR_HOST"))
	if c.Emulator == "" {
		c.Region, c.DefaultCredentials = options.Get("region"), true
	}
	return nil
}

func (c *PubSub) address(target string) string {
	address := "pubsub://" + c.Project + target
	switch {
	case c.Emulator != "":
		return address + "?emulator=" + c.Emulator
	case c.Region != "":
		return address + "?region=" + c.Region
	}
	return address
}

func pubSubTopicProblem(t route.Template) string {
	// A field can supply the minimum length. The sink checks each expanded name.
	if pubsubname.IsTopic(field.ReplaceAllString(t.String(), "xxx")) {
		return ""
	}
	if strings.Contains(t.String(), "/") {
		return "expected a topic ID or projects/PROJECT/topics/ID; " + pubsubname.TopicRule
	}
	return pubsubname.TopicRule
}
