package operate

import (
	"fmt"
	"io"
	"strconv"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/idfile"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

const (
	maxIDsFile = 32 << 20 // bytes
	// shownUnmatched is how many unmatched IDs the text output lists.
	shownUnmatched = 20
)

// readIDsFile returns at least one ID, because an empty list would not limit a selection.
func readIDsFile(t *selection.Table, path string) (idfile.List, error) {
	data, err := t.ReadFlagFile("ids-file", path, maxIDsFile)
	if err != nil {
		return idfile.List{}, err
	}
	list, err := idfile.Parse(data, ops.MaxOperationIDs)
	if err != nil {
		return list, command.Usagef("--ids-file %q: %v", path, err)
	}
	if list.Note != "" {
		t.Say("--ids-file: %s", list.Note)
	}
	return list, nil
}

// addLineNumbers sets the first line on which each unmatched ID occurs.
func addLineNumbers(unmatched []ops.UnmatchedID, list idfile.List) {
	lines := map[string]int{}
	for i := len(list.IDs) - 1; i >= 0; i-- {
		lines[list.IDs[i]] = list.Lines[i]
	}
	for i, u := range unmatched {
		unmatched[i].Line = lines[u.ID]
	}
}

func writeUnmatchedIDs(w io.Writer, unmatched []ops.UnmatchedID) {
	if len(unmatched) == 0 {
		return
	}
	rows := [][]string{{"LINE", "VALUE", "NOT SELECTED BECAUSE"}}
	for _, u := range unmatched[:min(len(unmatched), shownUnmatched)] {
		rows = append(rows, []string{strconv.Itoa(u.Line), output.Line(u.ID, 64), u.Reason})
	}
	output.Table(w, rows...)
	if len(unmatched) > shownUnmatched {
		fmt.Fprintln(w, "more lines select nothing; -o json lists up to 1000")
	}
	fmt.Fprintln(w)
}
