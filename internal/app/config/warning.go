package config

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
)

// The codes of warnings, which are also those of doctor's findings.
const (
	CodeConflict       = "config-conflict" // a setting has no effect, or undermines another
	CodeShortRetention = "retention-short"
)

// Warning is a setting that a relay accepts, but that is probably a mistake.
type Warning struct {
	Problem
	Code, File, Fix string
	// Source is the name of the source that it concerns, or empty.
	Source string
}

// Finding returns the position and the message.
func (w Warning) Finding() string {
	return (&Error{File: w.File, Problems: []Problem{w.Problem}}).Error()
}

func (w Warning) String() string { return w.Finding() + "; " + w.Fix }

// advisor collects the warnings about a configuration.
type advisor struct {
	*Config
	hasStreamLayout func(Source) bool
	warnings        []Warning
}

func (a *advisor) warn(code, path, message, fix string) {
	a.warnings = append(a.warnings, Warning{
		Problem: a.problemAt(path, a.Redact(message)), Code: code, File: a.file, Fix: fix, Source: a.sourceOfKey(path),
	})
}

func (a *advisor) sourceOfKey(path string) string {
	var i int
	inList := func(name string) bool {
		_, err := fmt.Sscanf(path, name+"[%d]", &i)
		return err == nil
	}
	switch {
	case inList("sources"):
		return a.Sources[i].Name
	case inList("destinations"):
		return a.Destinations[i].Source
	case inList("workers"):
		return a.Workers[i].Source
	}
	return ""
}

// advise adds the warnings.
func (a *advisor) advise() {
	for i, s := range a.fileSources() {
		path := fmt.Sprintf("sources[%d]", i)
		a.shortPeriods(path, s)
		a.payloadAdvice(path, s)
		if s.Retention != nil {
			a.archiveAdvice(path+".retention", s.Retention)
			a.inboxAdvice(path+".retention.inbox", s)
			a.blackoutAdvice(path+".retention.blackouts", s.Retention.Blackouts)
			a.adoptedRetentionAdvice(path+".retention", s)
		}
		if s.Postgres != nil && s.Postgres.Doorbell && s.Table != nil && !s.IsTasks() {
			a.warn(CodeConflict, path+".postgres.doorbell", "has no effect, because the relay polls an adopted table", "remove it, or lower idle_poll")
		}
	}
	for i, d := range a.Destinations {
		path := fmt.Sprintf("destinations[%d]", i)
		a.destinationAdvice(path, d)
		a.targetAdvice(path, d)
		if advise := d.Sink().traits().advise; advise != nil {
			advise(a, path, d)
		}
	}
	a.grantAdvice()
	for _, t := range a.TLSBlocks() {
		if t.InsecureSkipVerify && t.CAFile != "" {
			a.warn(CodeConflict, t.Path+".insecure_skip_verify", "turns off verification, so ca_file has no effect", "remove insecure_skip_verify")
		}
	}
}

func (a *advisor) archiveAdvice(path string, r *Retention) {
	if r.Archive == nil {
		return
	}
	const fix = "keep this if erased payloads must not survive anywhere; to replay from the archive, remove the period for payloads"
	if r.Payloads > 0 {
		a.warn(CodeConflict, path+".payloads", "makes the archive omit all payloads, so archived events cannot be replayed", fix)
	}
	if r.Tasks != nil && r.Tasks.Payloads > 0 {
		a.warn(CodeConflict, path+".tasks.payloads", "makes the archive omit all payloads, so archived tasks cannot be run again", fix)
	}
	if r.Published == 0 && r.Discarded == 0 && (r.Tasks == nil || r.Tasks.Done == 0 && r.Tasks.Discarded == 0) {
		a.warn(CodeConflict, path+".archive", "stays empty, because only deleted events and tasks are archived, and no period deletes them",
			"set published, discarded or tasks.done, or remove archive")
	}
}

// blackoutAdvice reports windows that cover the whole week.
func (a *advisor) blackoutAdvice(path string, blackouts []Blackout) {
	var covers []func(time.Time) bool
	for _, b := range blackouts {
		if w, err := b.Window(); err == nil { // Parse has checked it
			covers = append(covers, w.Contains)
		}
	}
	start := time.Now()
	for t := start; t.Sub(start) < 7*24*time.Hour; t = t.Add(time.Minute) {
		if !slices.ContainsFunc(covers, func(contains func(time.Time) bool) bool { return contains(t) }) {
			return
		}
	}
	a.warn(CodeConflict, path, "cover the whole week, so cleanup never runs", "leave a window open")
}

func (a *advisor) adoptedRetentionAdvice(path string, s Source) {
	r, t := s.Retention, s.Table
	if t == nil || t.Set() != "rows" {
		return
	}
	key, completed, payloads := path+".published", r.Published, r.Payloads
	if s.tasksOnly && r.Tasks != nil {
		key, completed, payloads = path+".tasks.done", r.Tasks.Done, r.Tasks.Payloads
	} else if !r.CoversEvents() {
		return
	}
	if err := t.ValidateRetention(payloads > 0); err != nil {
		a.warn(CodeConflict, path, "cleanup cannot run: "+err.Error(), outrider.Hint(err))
	}
	if t.Delivered == "delete" && completed > 0 {
		a.warn(CodeConflict, key, "has no effect, because delivered: delete removes each row at once, without archiving it",
			"remove the period, or set table.delivered to mark or note")
	}
}

func (a *advisor) destinationAdvice(path string, d Destination) {
	if s := a.sourceNamed(d.Source); d.From == "now" && !s.UsesFrom() && !s.IsTasks() && !(s.IsMySQLOutbox() && a.hasStreamLayout(*s)) {
		a.warn(CodeConflict, path+".from", "has no effect on a table that records delivery in its rows, so all pending events are sent",
			"remove it; before the first start, mark the rows that must not be sent as delivered")
	}
	t := d.Sink().traits()
	key := path + "." + d.SinkKey() + "." + t.timeoutKey
	if _, given := a.at[key]; given && t.timeout > d.PublishTimeout {
		a.warn(CodeConflict, key, fmt.Sprintf("is %v, but publish_timeout cancels the whole batch after %v", t.timeout, d.PublishTimeout),
			"raise the destination's publish_timeout")
	}
}

func (a *advisor) targetAdvice(path string, d Destination) {
	if i := slices.IndexFunc(d.Routes, func(r Route) bool { return r.Match.String() == "" }); i >= 0 && i+1 < len(d.Routes) {
		a.warn(CodeConflict, fmt.Sprintf("%s.routes[%d].to", path, i+1), "is never used, because an earlier route matches every event",
			"move the route without match to the end")
	}
	if d.To != nil && d.DeadLetter != nil && d.DeadLetter.String() == d.To.String() {
		a.warn(CodeConflict, path+".dead_letter", "is the same as to, so consumers receive FAILED events as if they had been delivered", "choose another target")
	}
}
