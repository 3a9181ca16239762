package config

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/rowstore"
)

// Worker runs tasks by sending each one to an HTTP endpoint of the application.
type Worker struct {
	// Name of the worker in logs and commands. It must differ from the names of destinations. Up
	// to 63 lowercase letters, digits, `-` and `_`.
	Name string `yaml:"name" needed:"true"`

	// Name of the source. The worker reads the source's `table`, or `outbox_tasks` if it has none.
	Source string `yaml:"source" means:"the only source"`

	// URL that receives a POST request for each attempt. The path can contain fields, as in
	// `"https://app.example.com/tasks/{type}"`.
	URL route.Template `yaml:"url" needed:"true"`

	// Signatures, headers and permitted networks.
	HTTP WorkerHTTP `yaml:"http"`

	// Task types to run, as names (`[Classify, SendMail]`) or as blocks with their own limits.
	// Required if the source has several workers.
	Types []TaskType `yaml:"types" means:"all types"`

	// Maximum number of tasks that each instance runs at once.
	Concurrency int `yaml:"concurrency" default:"1" min:"1" max:"10000"`

	// Maximum number of tasks that run at once across all instances. `concurrency` also applies.
	SharedConcurrency int `yaml:"shared_concurrency" means:"no limit" min:"1" max:"10000"`

	// Number of claims that each instance can hold beyond `concurrency`, which speeds up short tasks. **A crash
	// also uses an attempt of each.** It skips types to which a rate, `cost`, `shared_concurrency` or
	// `group_concurrency` applies. It cannot be combined with `every`.
	Prefetch int `yaml:"prefetch" default:"0" min:"0" max:"10000"`

	// Fixed delay between the end of a task and the start of the next, in each concurrency slot.
	// A backlog does not shorten it.
	Every time.Duration `yaml:"every" means:"no delay" max:"24h"`

	// Maximum rate at which tasks start across all instances, such as `5/s`, `100/m`, `1000/h` or `100/15m`.
	// A plain number is per second. Numbers have no thousands separators.
	Rate Rate `yaml:"rate" means:"no limit"`

	// Maximum rate for each instance, with the syntax of `rate`.
	InstanceRate Rate `yaml:"instance_rate" means:"no limit"`

	// Limits a quantity such as tokens across all instances. Handlers can report the real amount.
	Cost *WorkerCost `yaml:"cost" means:"no limit"`

	// [Timeout](tasks.md#timeouts) for one attempt, from connecting to the end of the response.
	Timeout time.Duration `yaml:"timeout" means:"1h; on an adopted table without claimed_by, just under stuck_after" min:"10ms" max:"24h"`

	// Constant delay after a failed attempt, unless `backoff` is set, and after a deferral without `Retry-After`.
	// In `outbox_tasks`, if none of `retry_delay`, `backoff` and `max_attempts` is set, the
	// [delays after failed attempts](tasks.md#attempts) are 30s, 2m, 8m and 30m.
	RetryDelay time.Duration `yaml:"retry_delay" default:"30s" min:"10ms" max:"7d"`

	// Exponential backoff after failed attempts, as in `{base: 10s, cap: 1h}`.
	Backoff *TaskBackoff `yaml:"backoff" means:"see retry_delay"`

	// Number of attempts after which a task is marked FAILED. If it is set, the delay between them is
	// `retry_delay` or `backoff`.
	MaxAttempts int `yaml:"max_attempts" default:"5" min:"1" max:"1000000"`

	// Longest time that a task should wait to be completed. `event_types` lists task types.
	SLA *SLA `yaml:"sla" means:"5m for all task types"`

	// Polling interval while no task is due. Unless it is set, it grows on an idle source whose
	// `idle_poll` is `1s` or more.
	Poll time.Duration `yaml:"poll" means:"250ms" min:"1ms" max:"1h"`

	// Recurring tasks that the worker enqueues. They need `outbox_tasks`.
	Schedules []Schedule `yaml:"schedules" means:"none"`

	// Asks the endpoint every 30 seconds for the schedules that its handlers declare. The default does not
	// apply to an adopted table, or to a `url` with a field if `types` is empty.
	EndpointSchedules bool `yaml:"endpoint_schedules" default:"true"`

	// ExpectsSchedules reports that EndpointSchedules is true in the file, and not only by default.
	ExpectsSchedules bool `json:"-"`

	// constantDelay reports that defaultRetryDelays do not apply, because RetryDelay or MaxAttempts
	// is set, or the table is adopted.
	constantDelay bool

	// Handlers replace URL and HTTP in a Go program.
	Handlers TaskHandlers `json:"-"`

	// Parent replaces URL and HTTP in embedded mode.
	Parent Parent `json:"-"`
}

// Parent is the application of an embedded child. Unlike an endpoint, it is one known process.
type Parent interface {
	taskcall.Transport
	// AwaitHandler asks the handler of a task that has timed out to stop. It reports whether that has ended before the context.
	AwaitHandler(context.Context, *outrider.Record) bool
}

// HasEndpoint reports whether the worker reaches its handlers over the network.
func (w Worker) HasEndpoint() bool { return w.Handlers == nil && w.Parent == nil }

// Calls returns the settings of the worker's calls. table is the mapping of its source, and can be nil.
func (w Worker) Calls(table *rowstore.Table) taskcall.Config {
	c := taskcall.Config{Timeout: w.Timeout, Timeouts: map[string]time.Duration{}}
	c.SendIDs = table != nil && table.Payload == "" && !table.NoPayload
	if table != nil && table.Set() == rowstore.OutboxTasks.Set() {
		c.UniqueIn = w.Source
	}
	for _, t := range w.Types {
		c.Timeouts[t.Name] = t.Timeout
	}
	return c
}

// TaskBackoff configures exponential backoff for tasks. Random jitter adds 10% to 50% to each delay.
type TaskBackoff struct {
	// Delay after the first failed attempt. It doubles after each further one.
	Base time.Duration `yaml:"base" means:"the worker's retry_delay" min:"10ms" max:"7d"`

	// Maximum delay before jitter. Must be at least `base`.
	Cap time.Duration `yaml:"cap" default:"1h" min:"10ms" max:"7d"`
}

// FirstRetryDelay returns the minimum delay after a failed attempt.
func (w Worker) FirstRetryDelay() time.Duration {
	if w.Backoff == nil {
		return w.RetryDelay
	}
	return cmp.Or(w.Backoff.Base, w.RetryDelay)
}

// retryDelays returns the value of rowstore.Table.RetryDelays for the workers of a source.
func retryDelays(workers []Worker) map[string]time.Duration {
	delays := map[string]time.Duration{}
	for _, w := range workers {
		if len(w.Types) == 0 {
			delays[""] = w.FirstRetryDelay()
		}
		for _, t := range w.Types {
			delays[t.Name] = w.FirstRetryDelay()
		}
	}
	return delays
}

// TaskType selects a type of task and overrides the worker's limits for it.
type TaskType struct {
	// Exact name of the task type.
	Name string `yaml:"name" needed:"true"`

	// Types with a higher priority run first. Types with the same priority take turns.
	Priority int `yaml:"priority" default:"0"`

	// Maximum number of tasks of this type that each instance runs at once.
	Concurrency int `yaml:"concurrency" means:"the worker's" min:"1" max:"10000"`

	// Like the worker's `shared_concurrency`, which also applies.
	SharedConcurrency int `yaml:"shared_concurrency" means:"no limit" min:"1" max:"10000"`

	// Maximum number of tasks of this type in one group that run at once, across all instances. It does
	// not limit tasks without a group. Requires `outbox_tasks`.
	GroupConcurrency int `yaml:"group_concurrency" means:"no limit" min:"1" max:"1000000"`

	// Maximum rate of this type across all instances. The worker's `rate` also applies.
	Rate Rate `yaml:"rate" means:"no limit"`

	// Like `rate`, for each group. It does not limit tasks without a group. Requires `outbox_tasks`.
	GroupRate Rate `yaml:"group_rate" means:"no limit"`

	// Requires the worker's `cost`.
	Cost *TypeCost `yaml:"cost" means:"the worker's"`

	// Timeout for one attempt.
	Timeout time.Duration `yaml:"timeout" means:"the worker's" min:"10ms" max:"24h"`

	// Number of attempts after which a task is marked FAILED. If it is set, the delay between them is
	// the worker's `retry_delay` or `backoff`.
	MaxAttempts int `yaml:"max_attempts" means:"the worker's" min:"1" max:"1000000"`

	// When a task of this type becomes FAILED, enqueue a task of the type `NAME.failed` for its failure handler. This
	// worker runs that type too, without its rates, `cost` and `shared_concurrency`. Requires `outbox_tasks`.
	OnFailed bool `yaml:"on_failed" default:"false"`
}

// WorkerHTTP configures a worker's requests.
type WorkerHTTP struct {
	// List of signing keys, as in a destination's `http.secrets`. Secret; prefer `{env: NAME}` or
	// `{file: PATH}`.
	Secrets []Secret `yaml:"secrets" means:"requests are not signed"`

	// Headers added to every request, such as Authorization.
	Headers []Header `yaml:"headers" means:"none"`

	// List of non-public networks that the worker may connect to, such as
	// `[10.0.0.0/8, 127.0.0.1/32]`.
	Allow []string `yaml:"allow" means:"public addresses only"`

	// Status codes that complete a task, such as `[200, 204]`.
	Success []int `yaml:"success" means:"200 to 299"`

	// Status codes which mean that the application is down. They use no attempt, unless the endpoint
	// keeps refusing one task while it completes others.
	Unavailable []int `yaml:"unavailable" means:"502, 503, 521 to 523, 525, 526 and 530"`

	// Content type required of a successful response, such as `application/json`. Status 204 is exempt.
	// With `text/html`, an HTML page completes a task.
	AnswerType string `yaml:"answer_type" means:"any"`

	// Treat a successful response as a failed attempt if its body is an HTML page, such as a login
	// page. It does not apply if `answer_type` is `text/html`.
	RejectPages bool `yaml:"reject_pages" default:"true"`

	// TLS settings for an `https://` URL.
	TLS *TLS `yaml:"tls" means:"system CAs"`
}

// Endpoint describes the worker's endpoint as a webhook destination.
func (w Worker) Endpoint() Destination {
	h := w.HTTP
	return Destination{Name: w.Name, Source: w.Source, To: &w.URL, HTTP: &HTTP{
		Secrets: h.Secrets, Headers: h.Headers, Allow: h.Allow, Success: h.Success, AnswerType: h.AnswerType, TLS: h.TLS,
		Timeout: w.Timeout, MaxPerHost: w.Concurrency,
	}}
}

// DestinationsOf returns the destinations of a source.
func (c *Config) DestinationsOf(source string) []Destination {
	return slices.DeleteFunc(slices.Clone(c.Destinations), func(d Destination) bool { return d.Source != source })
}

// WorkersOf returns the workers of a source.
func (c *Config) WorkersOf(source string) []Worker {
	return slices.DeleteFunc(slices.Clone(c.Workers), func(w Worker) bool { return w.Source != source })
}

// WithTaskTables returns sources, and after each one that has both destinations and workers,
// a copy that selects its tasks. It omits the sources that have only an inbox.
func (c *Config) WithTaskTables(sources ...Source) []Source {
	var tables []Source
	for _, s := range sources {
		if !s.InboxOnly() {
			tables = append(tables, s)
		}
		if !s.IsTasks() && len(c.WorkersOf(s.Name)) > 0 {
			tables = append(tables, s.TaskTable())
		}
	}
	return tables
}

// TaskTable returns a copy of a source of events that selects its tasks.
func (s *Source) TaskTable() Source {
	tasks := *s
	tasks.OfTasks()
	tasks.Heartbeat, tasks.secondary = nil, true
	return tasks
}

// OfTasks selects the source's tasks instead of its events.
func (s *Source) OfTasks() {
	if !s.tasksOnly {
		s.Table, s.Captured = &rowstore.OutboxTasks, nil
	}
}

// IsTasks reports whether the selected table contains tasks.
func (s *Source) IsTasks() bool { return s.tasksOnly || s.Table == &rowstore.OutboxTasks }

// TasksOnly reports whether the source has tasks and no destinations. Table is then its task table.
func (s *Source) TasksOnly() bool { return s.tasksOnly }

// Secondary reports whether s is a copy that WithTaskTables added.
func (s *Source) Secondary() bool { return s.secondary }

// Label distinguishes the results of WithTaskTables in metrics and reports.
func (s *Source) Label() string {
	if s.secondary {
		return s.Name + ".tasks" // source names contain no dots
	}
	return s.Name
}
