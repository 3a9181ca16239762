package embedded

import (
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon"
)

// These are keys of Settings.Properties.
const (
	signalsProperty  = "embedded.signals" // "true" if the parent can signal its commits
	idlePollProperty = "embedded.idle-poll"
)

// signalsCommits is false for a printed file, because a separate relay receives no signals.
func (s Settings) signalsCommits() bool {
	return s.Mode == modeRun && s.Properties[signalsProperty] == "true"
}

// setIdlePoll applies to a source on the application's database. key names its connection block.
func (c *configurer) setIdlePoll(source config.Block, key string) {
	if interval, ok := c.Properties[idlePollProperty]; ok {
		source.From("outrider."+idlePollProperty).Map(key).Set("idle_poll", interval)
	} else if c.signalsCommits() && !source.Has("table") {
		source.Map(key).Default("idle_poll", "1s")
	}
}

// wake passes a signal to the sources on the application's database. supervisor is nil during startup.
func (c *child) wake(supervisor *daemon.Supervisor, committed string) {
	if supervisor == nil || c.login.unused {
		return
	}
	switch d, first := supervisor.Current(), c.config.Sources[0].Name; committed {
	case "events":
		d.WakeRelay(first)
	case "tasks":
		d.WakeWorkers(first)
		d.WakeWorkers(addedTaskSource)
	}
}
