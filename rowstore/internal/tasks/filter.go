package tasks

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// filter limits the tasks that a worker can claim. The zero value allows all.
type filter struct {
	onlyType    string
	exceptTypes []string // ignored if onlyType is set
	isolated    []mapping.SortKey
	unrecorded  []mapping.SortKey // their claims are not recovered; where ignores it
	noRecovery  bool              // no claim is recovered; where ignores it

	// The limits of a claim; where ignores them.
	groups       groupLimits
	exceptGroups []store.TaskGroup
	onlyRecovery bool // see allowance
	keepsSlots   bool // interrupted tasks can stay claimed

	singly           func(taskType string) bool // see store.TakeParams; it can be nil
	recoversCanceled bool                       // see store.TakeParams
}

// only returns the filter for one of the allowed types.
func (f filter) only(taskType string) filter {
	f.onlyType = taskType
	return f
}

// limit returns how many of n tasks of a type one claim may take.
func (f filter) limit(taskType string, n int) int {
	if f.singly != nil && f.singly(taskType) {
		return 1
	}
	return n
}

// constantType returns the type of all tasks, if no column is mapped for it.
func constantType(s *mapping.Spec) (name string, ok bool) {
	name, ok = strings.CutPrefix(s.Type, "=")
	return name, ok || s.Type == ""
}

// typeFilter returns the filter for a type, or for all but some if it has no name. ok is false if no task of the table can match.
func typeFilter(s *mapping.Spec, p store.TypeParams, except []string) (f filter, ok bool) {
	if name, constant := constantType(s); constant {
		return filter{}, (p.Type == "" || p.Type == name) && !slices.Contains(except, name)
	}
	return filter{onlyType: p.Type, exceptTypes: except, keepsSlots: p.GroupLimit > 0 || len(p.Concurrency) > 0}, true
}

// where returns the filter as conditions that each begin with " and ".
func (f filter) where(m *mapping.Mapping) (where string, args []any) {
	if len(f.isolated) > 0 {
		where, args = m.Keys.In(f.isolated)
		where = ` and not (` + where + `)`
	}
	if f.onlyType != "" {
		return where + ` and ` + m.OrFailed(m.Type, m.Value(m.Type)+` = ?`), append(args, f.onlyType)
	}
	if len(f.exceptTypes) == 0 {
		return where, args
	}
	for _, name := range f.exceptTypes {
		args = append(args, name)
	}
	return where + ` and ` + typeAsText(m) + ` not in ` + sqldb.Placeholders(1, len(f.exceptTypes)), args
}

// ofTypes returns the condition of filter.where for any of some types, or none if types is empty.
func ofTypes(m *mapping.Mapping, types []string) (where string, args []any) {
	switch _, constant := constantType(m.Spec); {
	case constant, len(types) == 0:
		return ``, nil
	case len(types) == 1:
		return filter{onlyType: types[0]}.where(m)
	}
	for _, name := range types {
		args = append(args, name)
	}
	return ` and ` + typeAsText(m) + ` in ` + sqldb.Placeholders(1, len(types)), args
}

func typeAsText(m *mapping.Mapping) string {
	column := m.Value(m.Type)
	if m.Kind() == outrider.Postgres { // the column can be an enum
		column = `cast(` + column + ` as text)`
	}
	return `coalesce(` + column + `, '')`
}
