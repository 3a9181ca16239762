package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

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
