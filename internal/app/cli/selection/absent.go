package selection

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// NoEvent returns the error for an ID that the table does not have.
func NoEvent(id string, t *Table) error {
	return outrider.WithHint(AbsentError{fmt.Errorf("%s %q not found", t.Noun(), id)},
		t.Choose("use an event ID or a row ID; outrider list",
			"use a task ID or a row ID; outrider list")+t.Args()+" shows both")
}

// CheckDestination finds out whether a destination is known; "" is.
func CheckDestination(ctx context.Context, svc Service, name string) error {
	if name == "" {
		return nil
	}
	s, err := ReadBacklog(ctx, svc)
	if err != nil {
		return err
	}
	known := make([]string, 0, len(s.Destinations))
	for _, d := range s.Destinations {
		known = append(known, d.Name)
	}
	return KnownDestination(name, known)
}

// KnownDestination returns an error with suggestions unless name is among known.
func KnownDestination(name string, known []string) error {
	if slices.Contains(known, name) {
		return nil
	}
	slices.Sort(known)
	hint := "registered destinations: " + strings.Join(known, ", ")
	if len(known) == 1 {
		hint = "registered destination: " + known[0]
	}
	switch near := config.Nearest(name, known); {
	case len(known) == 0:
		hint = "no destinations are registered yet; start a relay first"
	case near != "":
		hint = "did you mean " + near + "? " + hint
	}
	return outrider.WithHint(fmt.Errorf("destination %q not found in this database", name), hint)
}

// AbsentError reports that a table lacks what a command names, which another table may have.
type AbsentError struct{ Err error }

func (e AbsentError) Error() string { return e.Err.Error() }

func (e AbsentError) Unwrap() error { return e.Err }
