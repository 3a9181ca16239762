package embedded

import (
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// optionDestination names the destination of Options.To.
const optionDestination = "events"

// Options are the arguments of the Python and Node.js clients, in the syntax of the file. They
// override the file, and are empty unless the user has set them.
type Options struct {
	To           string `json:"to"`
	Concurrency  string `json:"concurrency"`
	Prefetch     string `json:"prefetch"`
	Rate         string `json:"rate"`
	Timeout      string `json:"timeout"`
	ShutdownWait string `json:"shutdown_wait"`
	Retention    string `json:"retention"`

	SharedConcurrency string `json:"shared_concurrency"`
	// Cost has the keys rate and estimate.
	Cost map[string]string `json:"cost"`

	MaxAttempts string `json:"max_attempts"`
	RetryDelay  string `json:"retry_delay"`
	// Backoff has the keys base and cap.
	Backoff map[string]string `json:"backoff"`
}

// nodeOptions has the names that differ from Python's.
var nodeOptions = map[string]string{
	"timeout": "timeoutMs", "shutdown_wait": "shutdownWaitMs", "retention": "retentionMs", "create_tables": "createTables",
	"shared_concurrency": "sharedConcurrency", "background_start": "backgroundStart",
	"max_attempts": "maxAttempts", "retry_delay": "retryDelayMs", "backoff.base": "backoff.baseMs", "backoff.cap": "backoff.capMs",
}

// option returns how messages name an option of the parent's client.
func (s Settings) option(name string) string {
	if other, ok := nodeOptions[name]; ok && s.Client == "node" {
		name = other
	}
	return "the option " + name
}

// advice returns the text for the parent's client.
func (s Settings) advice(spring, others string) string {
	if s.Client == "" {
		return spring
	}
	return others
}

// otherLogin begins the advice to connect as another user.
func (s Settings) otherLogin() string {
	return s.advice("set outrider.embedded.username and outrider.embedded.password to", "pass a database address with")
}

// checkOptions reports the mistakes for which the configuration would name keys that the user has not written.
func (c *configurer) checkOptions() error {
	if c.Client == "" {
		return nil
	}
	parsed, err := config.Adhoc(c.DSN, "")
	switch {
	case err != nil: // its hint would offer SQLite
		return outrider.WithHint(errors.New(err.Error()), "use postgres://user@host:5432/database or mysql://user@host:3306/database")
	case parsed.Sources[0].SQLite != nil:
		return errors.New("embedded mode needs PostgreSQL, MySQL or MariaDB")
	case c.Tasks != nil && len(c.Tasks.Handlers) == 0: // the worker would claim every type
		c.Tasks = nil
	}
	if c.Tasks == nil && len(c.Listeners) == 0 && c.Options.To == "" && c.FileText == "" {
		return fmt.Errorf("there is nothing to run; register a task handler or a listener before the start, or set %s", c.option("to"))
	}
	return nil
}

func (c *configurer) destinationOption() error {
	if c.Options.To == "" {
		return nil
	}
	if err := c.draft.From(c.option("to")).Item("destinations", optionDestination).SetURL(c.Options.To); err != nil {
		return fmt.Errorf("%s: %w", c.option("to"), err)
	}
	return nil
}

// workerOptions applies to the first worker.
func (c *configurer) workerOptions(w config.Block) {
	for _, o := range [][2]string{
		{"concurrency", c.Options.Concurrency}, {"shared_concurrency", c.Options.SharedConcurrency},
		{"prefetch", c.Options.Prefetch}, {"rate", c.Options.Rate}, {"timeout", c.Options.Timeout},
		{"max_attempts", c.Options.MaxAttempts}, {"retry_delay", c.Options.RetryDelay},
	} {
		if key, value := o[0], o[1]; value != "" {
			w.From(c.option(key)).Set(key, value)
		}
	}
	c.blockOption(w, "cost", c.Options.Cost)
	c.blockOption(w, "backoff", c.Options.Backoff)
}

func (c *configurer) blockOption(w config.Block, name string, values map[string]string) {
	if values == nil {
		return
	}
	block := w.From(c.option(name)).Map(name)
	for key, value := range values {
		block.From(c.option(name+"."+key)).Set(key, value)
	}
}

// retentionOption applies to what this instance delivers from the application's database.
func (c *configurer) retentionOption() error {
	period := c.Options.Retention
	for _, source := range c.draft.From(c.option("retention")).Items("sources") {
		name := source.Text("name")
		if period == "" || name != c.first.Text("name") && name != addedTaskSource {
			continue
		}
		usesIt := func(b config.Block) bool { return c.sourceName(b) == name }
		if slices.ContainsFunc(c.draft.Items("destinations"), usesIt) {
			source.Map("retention").Set("published", period)
			source.Map("retention").Set("discarded", period)
		}
		if slices.ContainsFunc(c.draft.Items("workers"), usesIt) {
			source.Map("retention").Map("tasks").Set("done", period)
			source.Map("retention").Map("tasks").Set("discarded", period)
		}
	}
	return nil
}
