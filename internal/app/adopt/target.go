package adopt

import (
	"strings"
)

// Target names the columns that say where each row is sent. Any of them can be empty.
type Target struct{ Topic, Exchange, RoutingKey string }

// Template returns the destination's to setting for these columns, or "".
func (t Target) Template() string {
	var exchange, name string
	if t.Exchange != "" {
		exchange = "{header.exchange}/"
	}
	switch {
	case t.RoutingKey != "" && (t.Exchange != "" || t.Topic == ""):
		name = "{header.routing_key}"
	case t.Topic != "":
		name = "{header.topic}"
	}
	return exchange + name
}

// withTopic returns the target that results if a topic is mapped for want of any other column.
func (t Target) withTopic() Target {
	if t.Template() == "" {
		t.Topic = "topic"
	}
	return t
}

// TemplateFor returns the template for a broker URL. Only an AMQP target has an exchange part, so
// other brokers use the exchange only if no other column names the target.
func (t Target) TemplateFor(url string) string {
	switch {
	case strings.HasPrefix(url, "amqp"), t.Exchange == "":
	case t.Topic == "" && t.RoutingKey == "":
		return "{header.exchange}"
	default:
		t.Exchange = ""
	}
	return t.Template()
}

// Complete appends the template to a broker URL that names no target.
func (t Target) Complete(url string) string {
	scheme, rest, ok := strings.Cut(url, "://")
	hosts, target, _ := strings.Cut(rest, "/")
	switch {
	case !ok, scheme == "log", strings.HasPrefix(scheme, "http"), t.Template() == "":
		return url
	case scheme == "amqp" && t.Exchange == "": // the URL must name the exchange
		if target == "" || strings.Contains(strings.TrimSuffix(target, "/"), "/") {
			return url
		}
		return strings.TrimSuffix(url, "/") + "/" + t.Template()
	case target == "":
		return scheme + "://" + hosts + "/" + t.TemplateFor(url)
	}
	return url
}
