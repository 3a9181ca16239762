package embedded

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// inboxes adapts the sources that have retention.inbox, but no destination or worker. Their periods
// for events can be meant for other instances that share the settings.
func (c *configurer) inboxes() error {
	isInbox := func(s config.Block) bool {
		return s.Has("retention") && s.Map("retention").Has("inbox") && !c.isUsed(s)
	}
	if c.Mode == modeTest { // a test runs no cleanup
		return c.removeSources(isInbox)
	}
	periods := []string{"published", "discarded", "payloads"}
	for _, s := range c.draft.Items("sources") {
		if isInbox(s) && slices.ContainsFunc(periods, s.Map("retention").Has) {
			s.Map("retention").Remove(periods...)
			c.notice("the retention periods for events do not apply to source " + s.Text("name") + ", which has no destination")
		}
	}
	return nil
}

// skipCleanup lets the parent start although its only work, the inbox's cleanup, cannot. It returns once done is closed.
func (c *child) skipCleanup(err error, done <-chan struct{}) {
	c.out.send("warn", "the inbox is not cleaned until the next start: "+c.describeError(err))
	c.reportReady(0)
	<-done
}
