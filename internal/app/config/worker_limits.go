package config

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/outrider-dev/outrider/internal/text/words"
)

// limitTexts states limits in words, each after its key.
type limitTexts []string

func (l *limitTexts) slots(key string, n int, scope string) {
	if n == 1 {
		*l = append(*l, key+": at most 1 task runs at once "+scope)
	} else if n > 1 {
		*l = append(*l, fmt.Sprintf("%s: at most %s tasks run at once %s", key, humanize.Comma(int64(n)), scope))
	}
}

func (l *limitTexts) rate(key string, r Rate, scope string) {
	if r.PerSecond > 0 {
		*l = append(*l, fmt.Sprintf("%s: tasks start evenly, at most %s %s", key, r.inWords(), scope))
	}
}

// Limits states each limit of the worker and of its types in words.
func (w Worker) Limits() []string {
	const inEach, acrossAll = "in each instance", "across all instances"
	var l limitTexts
	l.slots("concurrency", w.Concurrency, inEach)
	l.slots("shared_concurrency", w.SharedConcurrency, acrossAll)
	if w.Every > 0 {
		l = append(l, "every: each slot stays idle for "+words.Duration(max(w.Every, time.Millisecond))+" after a task")
	}
	l.rate("rate", w.Rate, acrossAll)
	l.rate("instance_rate", w.InstanceRate, inEach)
	if w.Cost != nil {
		l = append(l, fmt.Sprintf("cost: tasks use at most %s %s, and %s", Rate(w.Cost.Rate).inWords(), acrossAll, w.Cost.charge(w.Cost.Estimate)))
	}
	for _, t := range w.Types {
		of := " of type " + t.Name
		l.slots("concurrency"+of, t.Concurrency, inEach)
		l.slots("shared_concurrency"+of, t.SharedConcurrency, acrossAll)
		l.slots("group_concurrency"+of, t.GroupConcurrency, "in each group")
		l.rate("rate"+of, t.Rate, acrossAll)
		l.rate("group_rate"+of, t.GroupRate, "in each group")
		if t.Cost != nil {
			l = append(l, "cost"+of+": "+w.Cost.charge(t.Cost.Estimate))
		}
	}
	return l
}

// charge describes an estimate, and the starts that it allows in the period of the rate.
func (c *WorkerCost) charge(estimate Amount) string {
	if estimate == 0 {
		return "nothing is charged"
	}
	amount, period := Rate(c.Rate).parts()
	starts, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", amount/float64(estimate)), 64)
	return fmt.Sprintf("each start is charged %s, which allows about %s per %s", humanize.Commaf(float64(estimate)), humanize.Commaf(starts), period)
}
