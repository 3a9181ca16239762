package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

func (v monitorView) pauseWarnings(flags string) (warnings []string) {
	for _, p := range v.Pauses {
		warnings = append(warnings, fmt.Sprintf("destination %s was paused by %s (%s); resume it: outrider resume %s%s",
			p.Destination, line(p.By, 80), line(p.Reason, 200), quote(p.Destination), flags))
		for _, doubt := range p.Confirmation.Doubts() {
			warnings = append(warnings, p.Destination+": "+doubt)
		}
	}
	return warnings
}

// writeVersions lists the running processes by version.
func writeVersions(w io.Writer, processes []ops.Process) {
	byVersion := map[string][]ops.Process{}
	for _, p := range processes {
		byVersion[p.Version] = append(byVersion[p.Version], p)
	}
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		fmt.Fprintf(w, "version %s: %s\n", cmp.Or(line(version, 80), "not recorded"), processNames(byVersion[version]))
	}
}
