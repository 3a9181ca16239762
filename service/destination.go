package service

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/tasksink"
)

// Destination receives events. Set exactly one of Func, Sink and URL.
//
// For other settings, such as order or source, give the file a destination of the same name without a sink block.
type Destination struct {
	// Name is the name under which delivery progress is stored, so renaming creates a new
	// destination. Up to 63 lowercase letters, digits, - and _. Required.
	Name string

	// Func handles events in this process: those of one key in order, and up to 16 keys at once,
	// for up to 30 s each. For other limits, pass the result of tasksink.New as Sink.
	// event.Types makes a Func from typed handlers.
	Func tasksink.Handler

	// Sink is an open sink. The caller closes it after Run has returned.
	Sink sink.Sink

	// URL is a URL as for --to, such as kafka://host:9092/{aggregate_type}-events,
	// https://host/path or log:.
	URL string

	// To is the template of the target that Sink or Func receives as sink.Message.To, such as a
	// topic. A URL contains its own target.
	To string

	// Match selects events, as in "type:Order* !header.tenant:acme". Default: every event.
	Match string

	// From is where a new destination begins. The first destinations of an outbox default to Earliest.
	// One that is added or renamed later must set it if events are stored, or New fails.
	// It has no effect after the destination's first start.
	From Start

	// TypeFrom is where the types begin that a release adds to the Match of an existing Func. New fails
	// if such a type has no entry. With Earliest, the function gets the type's stored events, including
	// those that older instances have excluded. The key is "*" if Match no longer names any types.
	TypeFrom map[string]Start

	// Retry is the retry policy. A zero field has the file's value, or else the default. Cap must be at least Base.
	Retry relay.Retry

	// SLA is the longest time that an event should wait. Status and the metrics report a breach. Default: 5 min.
	SLA time.Duration

	// TypeSLAs replaces SLA for some event types.
	TypeSLAs map[string]time.Duration
}

func (d Destination) program(log *slog.Logger) (p config.ProgramDestination, err error) {
	p = config.ProgramDestination{Name: d.Name, URL: d.URL, Sink: d.Sink, Retry: d.Retry, SLA: d.sla(),
		From: string(d.From), Func: d.Func != nil, TypeFrom: map[string]string{}}
	for name, from := range d.TypeFrom {
		p.TypeFrom[name] = string(from)
	}
	if err := d.validate(); err != nil {
		return p, err
	}
	if d.To != "" {
		p.To = new(route.Template)
		if err := p.To.UnmarshalText([]byte(d.To)); err != nil {
			return p, fmt.Errorf("invalid To: %w", err)
		}
	}
	if d.Match != "" {
		p.Match = new(route.Match)
		if err := p.Match.UnmarshalText([]byte(d.Match)); err != nil {
			return p, fmt.Errorf("invalid Match: %w", err)
		}
	}
	if d.Func != nil {
		p.Sink, err = tasksink.New(tasksink.Config{Do: d.Func, Logger: log})
	}
	return p, err
}

func (d Destination) sla() *config.SLA {
	if d.SLA == 0 && len(d.TypeSLAs) == 0 {
		return nil
	}
	sla := &config.SLA{MaxAge: d.SLA}
	for _, name := range slices.Sorted(maps.Keys(d.TypeSLAs)) {
		sla.EventTypes = append(sla.EventTypes, config.TypeSLA{Type: name, MaxAge: d.TypeSLAs[name]})
	}
	return sla
}

func (d Destination) validate() error {
	for name, age := range d.TypeSLAs {
		if age < time.Second {
			return fmt.Errorf("TypeSLAs[%q] is %v; expected at least 1s", name, age)
		}
	}
	if err := d.validateStarts(); err != nil {
		return err
	}
	given := 0
	for _, set := range []bool{d.Func != nil, d.Sink != nil, d.URL != ""} {
		if set {
			given++
		}
	}
	switch v := reflect.ValueOf(d.Sink); {
	case given != 1:
		return errors.New("set exactly one of Func, Sink and URL")
	case v.Kind() == reflect.Pointer && v.IsNil():
		return errors.New("the Sink is a nil pointer")
	case d.URL != "" && d.To != "":
		return errors.New("a URL contains its target; remove To")
	}
	return nil
}
