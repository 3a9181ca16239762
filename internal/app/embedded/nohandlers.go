package embedded

import (
	"cmp"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// errNothingToRun reports that an instance has no handler, no usable worker and no destination.
var errNothingToRun = errors.New("this instance has no task handler and no destination")

// withoutHandlers adapts settings that an instance shares with others that have the handlers. It keeps
// the workers that have an endpoint of their own.
func (c *configurer) withoutHandlers() error {
	var orphaned []string
	c.draft.RemoveItems("workers", func(w config.Block) bool {
		omit := !w.HasEndpoint()
		if omit {
			orphaned = append(orphaned, c.sourceName(w))
			c.notice("worker " + w.Text("name") + " does not run in this instance, which has no task handler, and no url or secret for it")
		}
		return omit
	})
	err := c.removeSources(func(s config.Block) bool {
		return (isAdopted(s) || slices.Contains(orphaned, s.Text("name"))) && !c.isUsed(s)
	})
	switch {
	case err != nil:
		return err
	case len(c.draft.Items("workers")) > 0:
		return c.workerProperties()
	}
	return c.setProperties("worker.", func(property, _, _ string) error {
		c.notice(property + " does not apply to this instance, which has no task handler")
		return nil
	})
}

// sourceName returns the source of a worker or destination.
func (c *configurer) sourceName(user config.Block) string {
	return cmp.Or(user.Text("source"), c.first.Text("name"))
}

func (c *configurer) isUsed(source config.Block) bool {
	users := slices.Concat(c.draft.Items("workers"), c.draft.Items("destinations"))
	return slices.ContainsFunc(users, func(b config.Block) bool { return c.sourceName(b) == source.Text("name") })
}

// removeSources returns errNothingToRun if no source remains.
func (c *configurer) removeSources(unused func(config.Block) bool) error {
	c.login.unused = c.login.unused || unused(c.first)
	c.draft.RemoveItems("sources", unused)
	if len(c.draft.Items("sources")) == 0 {
		return errNothingToRun
	}
	return nil
}

// idle serves a parent for which there is nothing to run, until it stops the child.
func (c *child) idle() {
	c.out.send("info", errNothingToRun.Error()+", so it delivers nothing")
	c.reportReady(0)
	for r := range c.input.requests {
		if r.err == nil && r.Database == nil && r.Written == nil {
			c.out.send("settled", "")
		}
	}
}
