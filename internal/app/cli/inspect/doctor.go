package inspect

import (
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

// Doctor is the command doctor.
type Doctor struct {
	selection.Flags
	Format            string   `enum:",text,json,nagios" default:"" placeholder:"text|json|nagios" help:"Report format. Default: that of --output."`
	Ignore            []string `placeholder:"CODE" help:"Findings to leave out. See docs/reference/doctor.md."`
	Strict            bool     `help:"Exit with 1 for warnings too."`
	TestPublish       []string `placeholder:"DESTINATION" help:"Send one test message to each of these destinations. Their consumers receive it."`
	TestType          string   `placeholder:"TYPE" help:"Event type of the test message. Default: outrider.test."`
	TestAggregateType string   `placeholder:"TYPE" help:"Aggregate type of the test message. Default: outrider."`
}

func (*Doctor) Help() string {
	return "With the relay's configuration file, it also checks the destinations, the retention policy and the relay's privileges. " +
		"It changes no events, and sends no message without --test-publish. The exit code is 1 if a finding is critical. " +
		"With --format nagios, it is 0 (OK), 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN)."
}

func (c *Doctor) Run(t *selection.Table) (*output.Result, error) {
	if c.Format != "" {
		t.JSON = c.Format == "json"
	}
	view := DoctorView{Status: ops.SeverityOK}
	err := c.diagnose(t, &view)
	if c.Format == "nagios" {
		return nil, view.printNagios(t, err)
	}
	if errors.Is(err, ops.ErrInvalid) {
		return nil, command.AsUsage(err)
	} else if err != nil {
		return nil, err
	}
	if view.Status == ops.SeverityCritical || c.Strict && view.Status == ops.SeverityWarning {
		err = &command.ExitError{Code: command.ExitFailed}
	}
	return t.Result(view, view.write, ""), err
}

func (c *Doctor) diagnose(t *selection.Table, view *DoctorView) error {
	if len(c.TestPublish) == 0 && c.TestType+c.TestAggregateType != "" {
		return command.Usagef("--test-type and --test-aggregate-type require --test-publish")
	}
	if t.Remote() {
		return c.diagnoseServer(t, view)
	}
	sources, err := t.Sources()
	if errors.As(err, new(*config.Error)) {
		report := ops.DoctorReport{Checked: []string{"configuration"}}
		report.Add(drivers.ConfigFinding(err))
		view.add(report, "")
		return nil
	} else if err != nil {
		return err
	}
	tests, err := c.testsBySource(t, sources)
	if err != nil {
		return err
	}
	for _, src := range append(t.Config.WithTaskTables(sources...), config.InboxSources(sources)...) {
		one := t.OfTable(src, sources)
		err := drivers.WithDoctor(t.Ctx, t.Config, src, one.Logger(config.Log{Level: "error"}), func(d *ops.Doctor) error {
			return c.examine(one, d, tests[src.Label()], view)
		})
		if err != nil {
			return output.WithRunnableHint(err, one.HintFlags)
		}
	}
	absent := func(f ops.Finding) bool { // an interrupted migration has the same code
		return f.Code == "schema-missing" && strings.HasSuffix(f.Message, view.Sources[0].Table+" does not exist")
	}
	if t.File == "" && slices.ContainsFunc(view.Sources[0].Findings, absent) {
		return c.diagnoseOtherTable(t, sources[0], view)
	}
	return nil
}

// diagnoseOtherTable replaces the report on a table that --db has only assumed, if the database has another.
func (c *Doctor) diagnoseOtherTable(t *selection.Table, missing config.Source, view *DoctorView) error {
	if t.Tasks || errors.Is(drivers.CheckTables(t.Ctx, missing.TaskTable()), migrate.ErrMissing) {
		return t.RequireMapping(missing)
	}
	t.Tasks = true
	*view = DoctorView{Status: ops.SeverityOK}
	return c.diagnose(t, view)
}

// diagnoseServer examines each of the server's sources. With --test-publish or --tasks, the flags must identify one.
func (c *Doctor) diagnoseServer(t *selection.Table, view *DoctorView) error {
	examine := func(one *selection.Table, tests []string) error {
		_, err := selection.WithService(one, selection.CanInspect, func(d selection.Service) (any, error) { return nil, c.examine(one, d, tests, view) })
		return output.WithRunnableHint(err, one.HintFlags)
	}
	sources, err := t.NamedSources()
	if err != nil {
		return err
	}
	sources = slices.DeleteFunc(sources, func(s config.Source) bool {
		return s.Name != t.Source && strings.HasSuffix(s.Name, config.CopiesSuffix)
	})
	if len(c.TestPublish) > 0 || t.Tasks {
		sources = sources[:min(len(sources), 1)]
	}
	for _, src := range sources {
		s := t.Of(src.Name, len(sources) > 1)
		err := examine(s, c.TestPublish)
		if copies, ok := s.RemoteCopies(); ok && err == nil && t.Source == "" {
			err = examine(t.Of(copies, true), nil)
		}
		if err == nil && s.HasTasks(src.Name) {
			s.Tasks = true
			err = examine(s, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// testsBySource checks all names of --test-publish before anything is sent.
func (c *Doctor) testsBySource(t *selection.Table, sources []config.Source) (map[string][]string, error) {
	tests := map[string][]string{}
	for _, name := range c.TestPublish {
		i := slices.IndexFunc(t.Config.Destinations, func(d config.Destination) bool {
			return d.Name == name && slices.ContainsFunc(sources, func(s config.Source) bool { return s.Name == d.Source })
		})
		if i < 0 || t.Tasks {
			return nil, outrider.WithHint(command.Usagef("--test-publish: %q is not a destination of the selected sources", name),
				"use --config and the name of a destination in that file")
		}
		source := t.Config.Destinations[i].Source
		tests[source] = append(tests[source], name)
	}
	return tests, nil
}

func (c *Doctor) examine(t *selection.Table, d selection.DoctorService, tests []string, view *DoctorView) error {
	report, err := d.Diagnose(t.Ctx, ops.DoctorRequest{Ignore: c.Ignore})
	if err != nil {
		return err
	}
	for _, name := range tests {
		result, err := d.TestPublish(t.Ctx, t.Actor(), ops.TestPublishRequest{Destination: name, Type: c.TestType, AggregateType: c.TestAggregateType})
		if err != nil {
			result = ops.TestPublishResult{Destination: name, Error: t.Redact(err.Error()), Fix: outrider.Hint(err)}
		}
		if !result.Delivered {
			report.Add(ops.Finding{Code: "test-publish-failed", Destination: name, Message: "the test message was not confirmed: " + result.Error, Fix: result.Fix})
		}
		view.Tests = append(view.Tests, result)
	}
	view.add(report, t.HintFlags)
	return nil
}
