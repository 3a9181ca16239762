package setup

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
)

// Config is the command config.
type Config struct {
	Validate validateCmd      `cmd:"" help:"Report all errors in a configuration file, or summarize it if it is valid."`
	Explain  configExplainCmd `cmd:"" help:"Show each value and its origin: a line of the file, the environment or the default."`
	Schema   configSchemaCmd  `cmd:"" help:"Print the JSON Schema of the configuration file, for editors."`
}

type validateCmd struct {
	File string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"The configuration file."`
}

func (*validateCmd) Help() string {
	return "Also reads the environment variables and files that the configuration refers to, and checks that output files are writable. " +
		"It connects only to check the SQL in a table mapping or the effect of `from: now` on MySQL, and warns if it cannot. It does not verify other addresses or credentials. " +
		"To check the tables, run outrider migrate status -c FILE."
}

// ValidateView is the result of config validate.
type ValidateView struct {
	OK       bool             `json:"ok"`
	Problems []config.Problem `json:"problems,omitempty"`
	Warnings []string         `json:"warnings,omitempty"`
	Listen   string           `json:"listen,omitempty"`
	Sources  []sourcePlaces   `json:"sources,omitempty"`
}

type sourcePlaces struct {
	Name         string      `json:"name"`
	Kind         string      `json:"kind"`
	Destinations []placeView `json:"destinations"`
	Workers      []placeView `json:"workers,omitempty"`
	Retention    []string    `json:"retention,omitempty"` // each period, in words
}

type placeView struct {
	Name  string `json:"name"`
	Place string `json:"place"`
	Match string `json:"match,omitempty"`
	// Routes are tried in order; an event that none matches is FAILED.
	Routes []routeView `json:"routes,omitempty"`
	// Limits, which are in words, and Schedules are those of a worker.
	Limits    []string       `json:"limits,omitempty"`
	Schedules []scheduleView `json:"schedules,omitempty"`
}

type routeView struct {
	Match string `json:"match,omitempty"`
	To    string `json:"to"`
}

func viewPlace(c *config.Config, d config.Destination) placeView {
	v := placeView{Name: d.Name, Place: c.Redact(d.Address()), Match: d.Match.String()}
	for _, r := range d.Routes {
		v.Routes = append(v.Routes, routeView{r.Match.String(), c.Redact(r.To.String())})
	}
	return v
}

// writeRoutes tells what goes where.
func writeRoutes(w io.Writer, routes []routeView) {
	for i, r := range routes {
		switch {
		case r.Match != "":
			fmt.Fprintf(w, "  %s -> %s\n", r.Match, r.To)
		case i == 0:
			fmt.Fprintf(w, "  every event -> %s\n", r.To)
		default:
			fmt.Fprintf(w, "  every other event -> %s\n", r.To)
		}
	}
	all := func(r routeView) bool { return r.Match == "" }
	if len(routes) > 0 && !slices.ContainsFunc(routes, all) {
		fmt.Fprintln(w, "  an event that matches no route is marked FAILED")
	}
}

func (c *validateCmd) Run(a *command.Invocation) (*output.Result, error) {
	cfg, err := alldrivers.Link(config.Load(c.File))
	var warnings []config.Warning
	if err == nil {
		a.Redact = cfg.Redact
		warnings, err = drivers.Check(a.Ctx, cfg, config.ToValidate)
	}
	var invalid *config.Error
	if errors.As(err, &invalid) && a.JSON {
		return &output.Result{Value: ValidateView{Problems: invalid.Problems}}, err
	}
	if err != nil {
		return nil, err
	}
	view := ValidateView{OK: true, Listen: cfg.Listen}
	for _, w := range warnings {
		view.Warnings = append(view.Warnings, cfg.Redact(w.String()))
	}
	for _, s := range cfg.Sources {
		sp := sourcePlaces{Name: s.Name, Kind: s.Dialect().String(), Destinations: []placeView{}}
		for _, w := range cfg.WorkersOf(s.Name) {
			place := viewPlace(cfg, w.Endpoint())
			place.Limits, place.Schedules = w.Limits(), viewSchedules(w)
			sp.Workers = append(sp.Workers, place)
		}
		for _, d := range cfg.Destinations {
			if d.Source == s.Name {
				sp.Destinations = append(sp.Destinations, viewPlace(cfg, d))
			}
		}
		for _, p := range s.Periods() {
			sp.Retention = append(sp.Retention, p.Effect)
		}
		view.Sources = append(view.Sources, sp)
	}
	return a.Result(view, func(w io.Writer) {
		fmt.Fprintf(w, "%s is valid\n", c.File)
		for _, s := range view.Sources {
			for _, d := range s.Destinations {
				match := d.Match
				if match == "" {
					match = "every event"
				}
				fmt.Fprintf(w, "%s (%s) -> %s: %s, %s\n", s.Name, s.Kind, d.Name, d.Place, match)
				writeRoutes(w, d.Routes)
			}
			for _, worker := range s.Workers {
				fmt.Fprintf(w, "%s (%s) -> worker %s: %s\n", s.Name, s.Kind, worker.Name, worker.Place)
				for _, limit := range worker.Limits {
					fmt.Fprintf(w, "  %s\n", limit)
				}
				writeNextRuns(w, worker.Schedules)
			}
			for _, effect := range s.Retention {
				fmt.Fprintf(w, "%s (%s): %s\n", s.Name, s.Kind, effect)
			}
		}
		for _, warning := range view.Warnings {
			fmt.Fprintf(w, "warning: %s\n", warning)
		}
	}, "outrider migrate status -c "+output.Quote(c.File)), nil
}

// scheduleView is a schedule in the output of config validate.
type scheduleView struct {
	Name     string   `json:"name"`
	Rule     string   `json:"rule"`
	NextRuns []string `json:"next_runs,omitempty"`
}

func viewSchedules(w config.Worker) (views []scheduleView) {
	for _, s := range w.Schedules {
		views = append(views, scheduleView{s.Declaration().Name, s.Rule().String(), s.Rule().NextRuns(time.Now())})
	}
	return views
}

func writeNextRuns(w io.Writer, schedules []scheduleView) {
	for _, s := range schedules {
		fmt.Fprintf(w, "  schedule %s: %s\n", s.Name, s.Rule)
		if len(s.NextRuns) > 0 {
			fmt.Fprintf(w, "    next runs: %s\n", strings.Join(s.NextRuns, ", "))
		}
	}
}
