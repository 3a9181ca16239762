package embedded

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// Hints adapts messages that were written for the outrider command and a configuration file. The zero value changes nothing.
type Hints struct {
	// Command replaces the program's name.
	Command string `json:"command"`
	// Properties has the Spring property, or the client's option, for each way in which messages name a key.
	Properties map[string]string `json:"properties"`
	// Client is Settings.Client.
	Client string `json:"client,omitempty"`
}

// fileAdvice says how to get the configuration file for a command that does not accept --server.
func (h Hints) fileAdvice() string {
	if h.Client != "" {
		return "write outrider.yaml with this program's init command, add the application's settings to it"
	}
	return "write the application's configuration with java -jar APP.jar --outrider.print-config > outrider.yaml, set the variables that it names"
}

// These are how messages ask for a retention.
const (
	eventRetentionAdvice = "`retention: {published: 7d, discarded: 30d}` to the source"
	taskRetentionAdvice  = "`retention: {tasks: {done: 7d, discarded: 30d}}` to the source"
)

// mention matches a command or what can be a key. Its first alternative skips filters, which quote users' text.
var mention = regexp.MustCompile(`--where[ =](?:'[^']*'|\\'|[^\s'])+` +
	`|(^|[\s(])(outrider) (?:access|adopt|archive|audit|capture|cleanup|config|console|discard|doctor|explain|failures|list|migrate|note|ops|` +
	`pause|rebase|redrive|reload|replay|restore|resume|retire|retry|route|schema|show|skip|status|tail|top|trace)\b` +
	`|(response \(|in time \(|limit is )(timeout):` +
	`|(\s)(the worker's \w+|[a-z]+(?:[._][a-z]+)+|\x60[^\x60]+\x60 to the source)`)

// retirement matches the advice to retire a destination, which needs its own connection.
var retirement = regexp.MustCompile(`outrider retire [\w-]+ --dry-run`)

// adaptMessages must be called before the daemon starts.
func (c *child) adaptMessages(s Settings) {
	c.out.hints = hintsFor(c.config)
	if s.Client != "" {
		c.out.hints = clientHints(s, c.config)
	}
}

// hintsFor names a property only if it sets the key in question: some apply only to the first worker or source.
func hintsFor(c *config.Config) Hints {
	properties := map[string]string{
		"max_conns":            "outrider.embedded.max-conns",
		"admin.listen":         "outrider.embedded.console",
		"sla.max_age":          "outrider.destinations.NAME.sla.max-age",
		"listener.concurrency": "outrider.destinations.NAME.listener.concurrency",
		"listener.timeout":     "outrider.destinations.NAME.listener.timeout",
		"publish_timeout":      "outrider.destinations.NAME.publish-timeout",
	}
	if len(c.Sources) == 1 {
		properties["retention.archive"] = "outrider.retention.archive"
		properties[eventRetentionAdvice] = "outrider.retention.published=7d and outrider.retention.discarded=30d"
		properties[taskRetentionAdvice] = "outrider.retention.tasks.done=7d and outrider.retention.tasks.discarded=30d"
	}
	if len(c.Workers) == 1 {
		timeout := "outrider.worker.timeout"
		if slices.ContainsFunc(c.Workers[0].Types, func(t config.TaskType) bool { return t.Timeout > 0 }) {
			timeout = "outrider.worker[.types.TYPE].timeout"
		}
		properties["timeout"], properties["the worker's timeout"], properties["the worker's sla"] = timeout, timeout, "outrider.worker.sla"
	}
	return Hints{Properties: properties}
}

// clientHints is hintsFor for Python and Node.js. Keys without an option keep their names, for the file.
func clientHints(s Settings, c *config.Config) Hints {
	options := map[string]string{}
	if len(c.Sources) == 1 {
		options[eventRetentionAdvice], options[taskRetentionAdvice] = s.option("retention"), s.option("retention")
	}
	if len(c.Workers) == 1 {
		options["the worker's timeout"] = s.option("timeout")
	}
	return Hints{Properties: options, Client: s.Client}
}

// Apply returns text with commands that can be run as printed, and with properties instead of keys.
func (h Hints) Apply(text string) string {
	if h.Command == "" && h.Properties == nil {
		return text
	}
	if h.Command != "" { // a cleanup does not run through the child
		text = strings.ReplaceAll(text, "outrider cleanup run --dry-run;", h.fileAdvice()+", and run: outrider cleanup run --dry-run -c outrider.yaml;")
		text = retirement.ReplaceAllString(text, "$0 --db DSN")
	}
	return mention.ReplaceAllStringFunc(text, func(match string) string {
		group := mention.FindStringSubmatch(match)
		before, name, replacement := group[1]+group[3]+group[5], group[2]+group[4]+group[6], h.Command
		if group[2] == "" {
			replacement = h.Properties[name]
		}
		return before + cmp.Or(replacement, name) + strings.TrimPrefix(match, before+name)
	})
}

// applyToLog adapts the attributes of a log record that have advice.
func (h Hints) applyToLog(key, text string) string {
	if h.Command != "" && key == "msg" && strings.HasSuffix(text, "retry or skip it") {
		text += "; see: outrider failures"
	}
	if slices.Contains([]string{"msg", "hint", "next", "warning", "error"}, key) {
		return h.Apply(text)
	}
	return text
}
