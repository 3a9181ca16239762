package migration

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

// sets parses --set. It returns nil if the flag is absent.
func (s *schema) sets() ([]migrate.Set, error) {
	if s.Set == "" {
		return nil, nil
	}
	sets, err := migrate.ParseSets(s.Set)
	switch {
	case err != nil:
		return nil, command.Usagef("--set: %w", err)
	case len(sets) > 1 && s.To != 0:
		return nil, command.Usagef("--to requires a single set, because each set has its own versions")
	}
	return sets, nil
}

// severalSets reports whether a valid --set names more than one set.
func (s *schema) severalSets() bool {
	sets, _ := s.sets() // options reports the error
	return len(sets) > 1
}

// includesAll reports whether --set contains the name all.
func (s *schema) includesAll() bool {
	return slices.ContainsFunc(strings.Split(s.Set, ","), func(name string) bool { return strings.TrimSpace(name) == "all" })
}

// eachSet returns a copy of o for each set of --set, or only o if the flag is absent. If src has
// an adopted table, "all" includes the rows set instead of the stream set. src can be the zero value.
func (s *schema) eachSet(src config.Source, o migrate.Options) []migrate.Options {
	list := s.Set
	switch {
	case !s.includesAll():
	case drivers.TableSet(src) == migrate.Rows:
		list = strings.ReplaceAll(list, "all", "rows,tasks,inbox,ops")
	case src.Captured != nil:
		list += ",capture"
	}
	sets, err := migrate.ParseSets(list)
	if err != nil { // the flag is absent, because options has validated it
		return []migrate.Options{o}
	}
	each := make([]migrate.Options, len(sets))
	for i, set := range sets {
		each[i] = o
		each[i].Set = set
	}
	return each
}

// furtherSets returns the sets that a source's workers and blocks need in addition to that of its table.
func (s *schema) furtherSets(t *selection.Table, src config.Source, o migrate.Options) (sets []migrate.Options) {
	if s.alsoTasks(t, src) {
		sets = append(sets, migrate.Options{Dialect: o.Dialect, Schema: o.Schema, Set: migrate.Tasks, Payload: o.Payload})
	}
	if src.Retention != nil || src.Operations != nil {
		sets = append(sets, migrate.Options{Dialect: o.Dialect, Schema: o.Schema, Set: migrate.Ops})
	}
	return sets
}

type setStepsView struct {
	Set    migrate.Set `json:"set"`
	Copies bool        `json:"copies,omitempty"`
	stepsView
}
