package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// addedTaskSource names the source that is added for outbox_tasks if the first one has an adopted table.
const addedTaskSource = "outbox-tasks"

// workers points the file's workers at the application, and adds what is needed for each handler to have one.
func (c *configurer) workers() error {
	if c.Tasks == nil {
		return c.withoutHandlers()
	}
	if len(c.draft.Items("workers")) == 0 && (!isAdopted(c.first) || len(c.draft.Items("destinations")) == 0) {
		c.addWorker(c.first)
	}
	unserved := slices.DeleteFunc(slices.Clone(c.Tasks.Handlers), func(h Handler) bool { return h.FailureOf != "" })
	for _, w := range c.draft.Items("workers") {
		w.Default("source", c.first.Text("name"))
		unserved = slices.DeleteFunc(unserved, func(h Handler) bool { return c.runs(w, h.Type) })
	}
	for _, h := range unserved {
		if h.Type == "" {
			return errors.New("a task handler has no type; name one, or set " + c.advice("outrider.embedded.file", c.option("config")) + " to the mapping of a table without types")
		}
		c.nativeWorker().Item("types", h.Type)
	}
	if err := c.addFailureHandlers(); err != nil {
		return err
	}
	c.addSchedules()
	if err := c.limitAttempts(); err != nil {
		return err
	}
	for _, w := range c.draft.Items("workers") {
		w.Set("url", c.taskURL())
		w.Remove("http")
		w.Map("http").Set("allow", "127.0.0.1/32, ::1/128")
		if c.Mode == modePrint {
			w.Map("http").SetSecret("secrets", "WEBHOOK_SECRET", "the application's outrider.tasks.secrets", placeholderSecret)
		}
	}
	return c.workerProperties()
}

// placeholderSecret only needs a valid form, because the printed file names a variable in its place.
const placeholderSecret = "whsec_" + "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// channelURL stands for the channel in a worker's configuration. No such host can exist.
const channelURL = "http://application.invalid/"

func (s Settings) taskURL() string {
	if s.Mode == modePrint {
		return s.Tasks.URL
	}
	return channelURL
}

// connectWorkers completes the workers that call the parent.
func (c *child) connectWorkers() {
	tables := c.config.WithTaskTables(c.config.Sources...)
	for i := range c.config.Workers {
		w := &c.config.Workers[i]
		if w.URL.String() != channelURL {
			continue
		}
		w.EndpointSchedules = false // the parent has sent them
		source := slices.IndexFunc(tables, func(s config.Source) bool { return s.IsTasks() && s.Name == w.Source })
		w.Parent = c.channel.Tasks(w.Calls(tables[source].Table))
	}
}

func (c *configurer) addWorker(source config.Block) config.Block {
	name := "tasks"
	taken := func(b config.Block) bool { return b.Text("name") == name }
	for slices.ContainsFunc(slices.Concat(c.draft.Items("workers"), c.draft.Items("destinations")), taken) {
		name = "outbox-" + name
	}
	w := c.draft.Item("workers", name)
	w.Set("source", source.Text("name"))
	return w
}

func (c *configurer) sourceOf(worker config.Block) config.Block {
	for _, s := range c.draft.Items("sources") {
		if s.Text("name") == worker.Text("source") {
			return s
		}
	}
	return c.first // Parse reports the name
}

// runs reports whether a worker already runs a type. One on outbox_tasks must list it, so that an
// instance claims only the types that its own version of the application handles.
func (c *configurer) runs(worker config.Block, taskType string) bool {
	if source := c.sourceOf(worker); isAdopted(source) && !worker.Has("types") {
		column := source.Map("table").Text("type")
		constant, isConstant := strings.CutPrefix(column, "=")
		if column == "" || column == "(none)" {
			return taskType == ""
		}
		return !isConstant || constant == taskType
	}
	return slices.ContainsFunc(worker.Items("types"), func(t config.Block) bool { return t.Text("name") == taskType })
}

// nativeWorker returns the first worker on outbox_tasks, and adds one if necessary.
func (c *configurer) nativeWorker() config.Block {
	for _, w := range c.draft.Items("workers") {
		if !isAdopted(c.sourceOf(w)) {
			return w
		}
	}
	if !isAdopted(c.first) {
		return c.addWorker(c.first)
	}
	source := c.draft.Item("sources", addedTaskSource)
	c.connect(source)
	return c.addWorker(source)
}

// addFailureHandlers gives each failure handler to the worker of the type whose failures it receives.
func (c *configurer) addFailureHandlers() error {
	for _, h := range c.Tasks.Handlers {
		for _, w := range c.draft.Items("workers") {
			if h.FailureOf == "" || !c.runs(w, h.FailureOf) {
				continue
			}
			if isAdopted(c.sourceOf(w)) {
				return fmt.Errorf("the type %q has a failure handler, but its tasks are in an adopted table; failure handlers require outbox_tasks", h.FailureOf)
			}
			w.From("the failure handler for "+h.FailureOf).Item("types", h.FailureOf).Set("on_failed", "true")
			w.Item("types", h.Type)
		}
	}
	return nil
}

// addSchedules declares each handler's schedule, unless the file has one of that name.
func (c *configurer) addSchedules() {
	for _, h := range c.Tasks.Handlers {
		for _, w := range c.draft.Items("workers") {
			overridden := slices.ContainsFunc(w.Items("schedules"), func(s config.Block) bool { return cmp.Or(s.Text("name"), s.Text("type")) == h.Type })
			if h.Cron == "" && h.EverySeconds == 0 || !c.runs(w, h.Type) || overridden {
				continue
			}
			s := w.From("the schedule of the handler for "+h.Type).Item("schedules", h.Type)
			s.Set("type", h.Type)
			if h.Cron == "" {
				s.Set("every", strconv.FormatInt(h.EverySeconds, 10)+"s")
			} else {
				s.Set("cron", h.Cron)
				s.Set("zone", cmp.Or(h.Zone, "UTC"))
			}
		}
	}
}

// limitAttempts gives a type its handler's max_attempts, unless the file has one for that type.
func (c *configurer) limitAttempts() error {
	for _, h := range c.Tasks.Handlers {
		for _, w := range c.draft.Items("workers") {
			if h.MaxAttempts == nil || !c.runs(w, h.Type) {
				continue
			}
			if !w.Has("types") { // a list would stop the worker from claiming the other types
				return fmt.Errorf("the handler for %q has its own attempt limit, but the worker %s lists no types; list them in the file, or set %s",
					h.Type, w.Text("name"), c.option("max_attempts"))
			}
			w.From("the attempt limit of the handler for "+h.Type).Item("types", h.Type).Default("max_attempts", strconv.Itoa(*h.MaxAttempts))
		}
	}
	return nil
}

// workerProperties applies to the first worker.
func (c *configurer) workerProperties() error {
	w := c.draft.Items("workers")[0]
	c.workerOptions(w)
	return c.setProperties("worker.", func(property, key, value string) error {
		types := len(w.Items("types"))
		err := config.SetProperty[config.Worker](w, property, strings.TrimPrefix(key, "worker."), value)
		if err == nil && c.Tasks != nil && len(c.Tasks.Handlers) > 0 && len(w.Items("types")) != types {
			return fmt.Errorf("%s names a task type that the worker %s does not run; check the name of the handler's type", property, w.Text("name"))
		}
		return err
	})
}
