package migration

import (
	"database/sql"
	"fmt"
	"io"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

// conversionView is the conversion of a MySQL outbox to the stream layout.
type conversionView struct {
	stepsView
	Converted   bool   `json:"converted"`
	Destination string `json:"destination,omitempty"`
	Unsettled   int    `json:"unsettled"`
}

// conversionNotice precedes a conversion, which an operator can still cancel at that point.
const conversionNotice = `installing the stream layout: the tables outbox_stream*, which keep a position for each destination
  this user needs CREATE VIEW and PROCESS, and the relay's user needs PROCESS and access to these tables; see: outrider migrate grants --with positions
  the application can keep writing; outbox_events.state is no longer updated, and older releases can no longer use this outbox`

// namesPositions reports whether --set includes the set positions.
func (s *schema) namesPositions() bool {
	sets, _ := s.sets() // options reports the error
	return slices.Contains(sets, migrate.Positions)
}

// warnOfMissingLayout reports a source whose relays cannot start, because --set or --to has kept the row layout.
func (s *schema) warnOfMissingLayout(t *selection.Table, src config.Source, db *sql.DB) error {
	if src.MySQL == nil || !src.NeedsStreamLayout() {
		return nil
	}
	layout, err := migrate.ReadLayout(t.Ctx, db)
	if err == nil && layout != migrate.StreamLayout {
		t.Say("warning: source %s needs the stream layout, which --set and --to do not install; run: outrider migrate up%s", src.Name, t.Args())
	}
	return err
}

// changed is false for a nil view.
func (v *conversionView) changed() bool { return v != nil && (v.Converted || len(v.Steps) > 0) }

func (v *conversionView) write(w io.Writer) {
	if v == nil {
		return
	}
	for _, step := range v.Steps {
		fmt.Fprintf(w, "%s: applied %04d %s\n", migrate.Positions, step.Version, step.Name)
	}
	switch {
	case v.Converted && v.Destination == "":
		fmt.Fprintln(w, "the outbox has the stream layout")
	case v.Converted:
		fmt.Fprintf(w, "converted the outbox to the stream layout; destination %s keeps its delivery state\n", output.Printable(v.Destination))
		fmt.Fprintln(w, "running relays continue by themselves; to start a new destination, reload or restart them")
	}
	if v.Unsettled > 0 {
		fmt.Fprintf(w, "%s in flight without a recorded outcome, and will be sent again with the same IDs\n", output.Plural(v.Unsettled, "event was", "events were"))
	}
}
