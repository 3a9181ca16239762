package streamscan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// rowIDs returns the valid row IDs, sorted and without duplicates.
func rowIDs(rows []string) ([]int64, error) {
	if err := CheckSize(len(rows)); err != nil {
		return nil, err
	}
	ids := store.Target{Rows: rows}.RowIDs()
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// CheckSize rejects a request for more than store.MaxRows rows.
func CheckSize(rows int) error {
	if rows > store.MaxRows {
		return fmt.Errorf("too many rows in one request: %d; the maximum is %d", rows, store.MaxRows)
	}
	return nil
}

// CheckApply validates p and returns its row IDs in ascending order.
func CheckApply(p store.ApplyParams) ([]int64, error) {
	switch {
	case p.Destination == "":
		return nil, errors.New("ApplyParams.Destination is required")
	case p.Action == store.RequestCancel:
		return nil, fmt.Errorf("only a task can be canceled while it runs: %w", errors.ErrUnsupported)
	case p.Action < store.Redrive || p.Action > store.Replay:
		return nil, fmt.Errorf("unknown action %d", p.Action)
	}
	return rowIDs(p.Rows)
}

// Revivable returns the rows that store.Restore or store.Replay accepts, and those of
// them that are excluded. The source has one destination, and retention is locked out.
func Revivable(ctx context.Context, source Source, action store.Action, ids []int64) (accepted, excluded []int64, err error) {
	states := []store.State{store.Published, store.Excluded}
	if action == store.Restore {
		states = []store.State{store.Discarded}
	}
	rows, err := source.Rows(ctx, ids, store.EntryOnly)
	for _, id := range ids {
		row := rows[id]
		if row.Erased || len(row.Entries) == 0 || !slices.Contains(states, row.Entries[0].State) {
			continue
		}
		if accepted = append(accepted, id); row.Entries[0].State == store.Excluded {
			excluded = append(excluded, id)
		}
	}
	return accepted, excluded, err
}

// RowNames formats row IDs. The ID 0 becomes "".
func RowNames(ids []int64) []string {
	rows := make([]string, len(ids))
	for i, id := range ids {
		if id != 0 {
			rows[i] = strconv.FormatInt(id, 10)
		}
	}
	return rows
}

// MovedOverrides indexes the overrides of archived events by their new row IDs.
func MovedOverrides(events []store.Retained, rows []string, overrides map[string]store.Override) map[string]store.Override {
	moved := map[string]store.Override{}
	for i, row := range rows {
		if o, ok := overrides[events[i].Record.Row]; ok && row != "" {
			moved[row] = o
		}
	}
	return moved
}

// EncodeHeaders is the inverse of store.DecodeHeaders. It returns "" for no headers.
func EncodeHeaders(rec *outrider.Record) string {
	headers := map[string]string{}
	maps.Copy(headers, rec.Headers)
	if rec.Traceparent != "" {
		headers["traceparent"] = rec.Traceparent
	}
	if len(headers) == 0 {
		return ""
	}
	doc, _ := json.Marshal(headers) // strings always encode
	return string(doc)
}
