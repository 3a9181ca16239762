package operate

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// failedSet is the selection of retry --all or skip --all, in row order.
type failedSet []failedRow

type failedRow struct{ destination, row string }

// token identifies the set without storing it, because the ops tables are optional.
func (s failedSet) token() string {
	h := sha256.New()
	for _, r := range s {
		fmt.Fprintf(h, "%q%q", r.destination, r.row)
	}
	return fmt.Sprintf("%d-%x", len(s), h.Sum(nil)[:6])
}

// previewed returns the prefix of s that has this token, or nil. Failures of
// later rows therefore do not invalidate a token.
func (s failedSet) previewed(token string) failedSet {
	size, _, _ := strings.Cut(token, "-")
	if n, err := strconv.Atoi(size); err == nil && n <= len(s) && s[:n].token() == token {
		return s[:n]
	}
	return nil
}

// batches divides the set into transactions.
func (s failedSet) batches(reason string) []ops.ChangeRequest {
	var batches []ops.ChangeRequest
	for part := range slices.Chunk(s, BulkRows) {
		rows := map[string][]string{}
		for _, r := range part {
			rows[r.destination] = append(rows[r.destination], r.row)
		}
		for _, destination := range slices.Sorted(maps.Keys(rows)) {
			batches = append(batches, ops.ChangeRequest{Destination: destination, Rows: rows[destination], Reason: reason, Total: len(s)})
		}
	}
	return batches
}
