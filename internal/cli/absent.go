package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
)

func noEvent(id string, t *selectedTable) error {
	return outrider.WithHint(absentError{fmt.Errorf("%s %q not found", t.noun(), id)},
		t.choose("use an event ID or a row ID; outrider list",
			"use a task ID or a row ID; outrider list")+t.args()+" shows both")
}

// checkDestination finds out whether a destination is known; "" is.
func checkDestination(ctx context.Context, svc service, name string) error {
	if name == "" {
		return nil
	}
	s, err := readBacklog(ctx, svc)
	if err != nil {
		return err
	}
	known := make([]string, 0, len(s.Destinations))
	for _, d := range s.Destinations {
		known = append(known, d.Name)
	}
	return knownDestination(name, known)
}

func knownDestination(name string, known []string) error {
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

// absentError reports that a table lacks what a command names, which another table may have.
type absentError struct{ err error }

func (e absentError) Error() string { return e.err.Error() }

func (e absentError) Unwrap() error { return e.err }
