package worker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
)

// logSettings logs the settings with which the worker runs, under their configuration keys. It includes
// the defaults, which appear in no file, and omits the limits that are not set.
func (w *worker) logSettings() {
	var s settings
	s.add("concurrency", w.Concurrency, true)
	s.add("timeout", words.Setting(w.Timeout), true)
	s.add("max_attempts", w.MaxAttempts, true)
	s.add("retry_delay", w.describeRetryDelays(""), true)
	sla := ops.DefaultMaxAge
	if w.SLA != nil {
		sla = w.SLA.MaxAge
	}
	s.add("sla", words.Setting(sla), true)
	s.add("shared_concurrency", w.SharedConcurrency, w.SharedConcurrency > 0)
	s.add("prefetch", w.Prefetch, w.Prefetch > 0)
	s.add("every", words.Setting(w.Every), w.Every > 0)
	s.add("rate", w.Rate.String(), w.Rate.PerSecond > 0)
	s.add("instance_rate", w.InstanceRate.String(), w.InstanceRate.PerSecond > 0)
	if w.Cost != nil {
		s.add("cost_rate", config.Rate(w.Cost.Rate).String(), true)
		s.add("cost_estimate", float64(w.Cost.Estimate), true)
	}
	s.add("types", w.describeTypes(), true)
	w.log.Info("worker started", s...)
}

// describeRetryDelays returns the delays after the failed attempts of a type, such as "30s,2m,8m,30m".
func (w *worker) describeRetryDelays(taskType string) string {
	if w.Backoff != nil {
		return fmt.Sprintf("%s, doubling up to %s", words.Setting(w.FirstRetryDelay()), words.Setting(w.Backoff.Cap))
	}
	var delays []string
	for _, delay := range w.DefaultRetryDelays(taskType) {
		delays = append(delays, words.Setting(delay))
	}
	if len(delays) == 0 {
		return words.Setting(w.RetryDelay)
	}
	return strings.Join(delays, ",")
}

// describeTypes lists the worker's types, each with the settings that it overrides.
func (w *worker) describeTypes() string {
	if len(w.Types) == 0 {
		return "all"
	}
	var types []string
	for _, t := range w.Types {
		var s settings
		s.add("priority", t.Priority, t.Priority != 0)
		s.add("concurrency", t.Concurrency, t.Concurrency > 0)
		s.add("timeout", words.Setting(t.Timeout), t.Timeout > 0)
		s.add("max_attempts", t.MaxAttempts, t.MaxAttempts > 0)
		s.add("retry_delay", w.describeRetryDelays(t.Name), w.describeRetryDelays(t.Name) != w.describeRetryDelays(""))
		s.add("shared_concurrency", t.SharedConcurrency, t.SharedConcurrency > 0)
		s.add("group_concurrency", t.GroupConcurrency, t.GroupConcurrency > 0)
		s.add("rate", t.Rate.String(), t.Rate.PerSecond > 0)
		s.add("group_rate", t.GroupRate.String(), t.GroupRate.PerSecond > 0)
		if t.Cost != nil {
			s.add("cost_estimate", float64(t.Cost.Estimate), true)
		}
		types = append(types, t.Name+s.inParentheses())
	}
	return strings.Join(types, ", ")
}

// settings has alternating keys and values, like the arguments of a log record.
type settings []any

func (s *settings) add(key string, value any, applies bool) {
	if applies {
		*s = append(*s, key, value)
	}
}

// inParentheses returns a text such as " (timeout=5s max_attempts=3)", or "" without settings.
func (s *settings) inParentheses() string {
	var pairs []string
	for pair := range slices.Chunk(*s, 2) {
		pairs = append(pairs, fmt.Sprintf("%v=%v", pair[0], pair[1]))
	}
	if len(pairs) == 0 {
		return ""
	}
	return " (" + strings.Join(pairs, " ") + ")"
}
