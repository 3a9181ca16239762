package migration

import (
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/text/words"
)

// copiesView is the part of migrate up that concerns further destinations. Its methods accept nil.
type copiesView struct {
	*drivers.CopyInstallation
	Limits []string `json:"limits,omitempty"`

	source config.Source
}

// copyLimits lists the ways in which the mapping's settings apply differently to copies.
func copyLimits(src config.Source) (limits []string) {
	t := src.Captured
	if len(t.Order) > 0 {
		limits = append(limits, "order sorts only the existing rows; new rows of a key are sent in the order of their insertion")
	}
	if t.MinAge > 0 {
		limits = append(limits, "min_age does not delay copies, and rows that the application sends itself are copied too")
	}
	if t.NextAttempt != "" {
		limits = append(limits, "next_attempt does not delay copies; available_at does")
	}
	if t.AvailableAt != "" || t.Where != "" || len(t.Except) > 0 {
		limits = append(limits, "deleting, excluding or rescheduling a row does not withdraw a copy that has been made")
	}
	return limits
}

func (v *copiesView) changed() bool { return v != nil && (v.Changed || v.Migrated) }

func (v *copiesView) write(w io.Writer) {
	if v == nil {
		return
	}
	table, kind, trigger := output.Printable(v.source.Captured.Name), "schema", "trigger "+v.Trigger
	if v.source.MySQL != nil {
		kind, trigger = "database", fmt.Sprintf("triggers %[1]s and %[1]s_update", v.Trigger)
	}
	if v.Created {
		fmt.Fprintf(w, "installed an outbox for the copies of %s in %s %s\n", table, kind, v.Schema)
	}
	switch {
	case v.Granted:
		fmt.Fprintf(w, "allowed the owner of %s to add partitions\n", table)
	case v.Changed:
		fmt.Fprintf(w, "installed %s on %s; copied %s\n", trigger, table, output.Plural(int(v.Copied), "existing row", "existing rows"))
	}
	fmt.Fprintf(w, "destination %s maintains the delivery status of %s\n", v.First, table)
	fmt.Fprintf(w, "source %s sends copies to %s, and keeps delivered copies for %s\n", v.Source, strings.Join(v.Destinations, ", "), words.Duration(v.source.Retention.Published))
	if !v.Changed {
		return
	}
	for _, limit := range v.Limits {
		fmt.Fprintf(w, "note: %s\n", limit)
	}
}
