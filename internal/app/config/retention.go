package config

import (
	"fmt"
	"time"
	_ "time/tzdata" // blackout zones must resolve in images without a zone database

	"github.com/outrider-dev/outrider/ops"
)

// Retention deletes finished events, tasks and inbox entries. Set at least one period; data
// without a period is kept. Pending and FAILED events are never deleted. It requires the tables
// of `outrider migrate up --set ops`.
type Retention struct {
	// How long to keep published and excluded events.
	Published time.Duration `yaml:"published" means:"forever" min:"1s"`

	// How long to keep discarded events.
	Discarded time.Duration `yaml:"discarded" means:"forever" min:"1s"`

	// How long to keep the payloads of finished events. Must be shorter than `published` and
	// `discarded`. If it is set, events are archived without their payloads.
	Payloads time.Duration `yaml:"payloads" means:"as long as the event" min:"1s"`

	// Periods for the table `outbox_tasks` in the same database, or for the source's `table` if
	// workers use it.
	Tasks *TaskRetention `yaml:"tasks" means:"tasks are kept"`

	// How long to keep entries of the table `inbox_events` in the same database. A message that
	// is redelivered after this time is processed again.
	Inbox time.Duration `yaml:"inbox" means:"forever" min:"1s"`

	// Where to archive events and tasks before they are deleted.
	Archive *Archive `yaml:"archive" means:"no archive"`

	// Interval between cleanup runs. All relays share one schedule.
	Every time.Duration `yaml:"every" default:"1h" min:"1s" max:"7d"`

	// Times at which cleanup does not run, such as peak hours.
	Blackouts []Blackout `yaml:"blackouts" means:"none"`

	// Maximum number of rows deleted per transaction.
	BatchSize int `yaml:"batch_size" default:"1000" min:"1" max:"1000"`

	// Percentage of a run's time spent working. The rest is spent waiting between batches.
	BusyPercent int `yaml:"busy_percent" default:"30" min:"1" max:"100"`

	// Database response time above which cleanup backs off.
	MaxLatency time.Duration `yaml:"max_latency" default:"250ms" special:"unlimited: no limit" min:"1ms"`

	// Replication lag above which cleanup backs off (PostgreSQL).
	MaxReplicationLag time.Duration `yaml:"max_replication_lag" default:"10s" special:"unlimited: no limit" min:"1ms"`

	// Time after which another process can take over the run of a process that crashed.
	LeaseTTL time.Duration `yaml:"lease_ttl" default:"30s" min:"1s" max:"10m"`
}

// TaskRetention deletes finished tasks. Set at least one period. FAILED tasks are never deleted.
type TaskRetention struct {
	// How long to keep completed tasks.
	Done time.Duration `yaml:"done" means:"forever" min:"1s"`

	// How long to keep discarded tasks.
	Discarded time.Duration `yaml:"discarded" means:"forever" min:"1s"`

	// How long to keep the payloads of finished tasks. Must be shorter than `done` and
	// `discarded`. If it is set, tasks are archived without their payloads.
	Payloads time.Duration `yaml:"payloads" means:"as long as the task" min:"1s"`
}

// Blackout defines a recurring time window in which cleanup does not run.
type Blackout struct {
	// List of the days on which the window starts, such as `[mon-fri, sun]`.
	Days []string `yaml:"days" means:"every day"`

	// Start time, as `"HH:MM"`.
	From string `yaml:"from" needed:"true"`

	// End time, as `"HH:MM"`. A time before `from` is on the next day.
	To string `yaml:"to" needed:"true"`

	// IANA time zone, such as `UTC` or `Asia/Seoul`.
	Zone string `yaml:"zone" needed:"true"`
}

// Window parses the blackout.
func (b Blackout) Window() (ops.Window, error) { return ops.ParseWindow(b.Days, b.From, b.To, b.Zone) }

// CoversEvents reports whether any period applies to the source's events.
func (r *Retention) CoversEvents() bool { return r.Published > 0 || r.Discarded > 0 || r.Payloads > 0 }

func (k *checker) retention(path string, r *Retention) {
	if r == nil {
		return
	}
	k.archive(path+".archive", r.Archive)
	if !k.sound(path) {
		return
	}
	if !r.CoversEvents() && r.Tasks == nil && r.Inbox == 0 {
		k.bad(path, "has no period; set published, discarded, payloads, tasks or inbox")
	}
	k.payloadPeriod(path, r.Payloads, "published", r.Published)
	k.payloadPeriod(path, r.Payloads, "discarded", r.Discarded)
	if t := r.Tasks; t != nil {
		if *t == (TaskRetention{}) {
			k.bad(path+".tasks", "has no period; set done, discarded or payloads")
		}
		k.payloadPeriod(path+".tasks", t.Payloads, "done", t.Done)
		k.payloadPeriod(path+".tasks", t.Payloads, "discarded", t.Discarded)
	}
	for i, b := range r.Blackouts {
		if _, err := b.Window(); err != nil {
			k.bad(fmt.Sprintf("%s.blackouts[%d]", path, i), "%v", err)
		}
	}
}

func (k *checker) payloadPeriod(path string, payloads time.Duration, key string, period time.Duration) {
	if period > 0 && payloads >= period {
		k.bad(path+".payloads", "must be shorter than %s, which deletes the whole row", key)
	}
}
