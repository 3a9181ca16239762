package adopt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// takeWritten maps the first candidate for a role that the relay writes, unless the column may
// hold application data. Omitting such a role is safe: the relay uses its own tables instead.
func (in *inference) takeWritten(key, why string, r role, fits func(rowstore.Column) bool) {
	for in.draft.open(key) {
		if c := in.picker.pick(r, ofType(fits)); c == nil || in.setWritten(key, *c, why) {
			return
		}
	}
}

// setWritten maps a column that the relay writes, and reports whether the evidence allowed that.
func (in *inference) setWritten(key string, c rowstore.Column, why string) bool {
	if reason := cmp.Or(in.unfit(key, c), in.evidence.applicationData(key, c), in.missingEvidence(key, c)); reason != "" {
		in.draft.omit(key, c.Name, reason)
		return false
	}
	in.set(key, c.Name, why)
	return true
}

// dropUnfitOwner removes a claimed_by that comes from the query, if the column cannot hold a claim.
func (in *inference) dropUnfitOwner() {
	const key = "claimed_by"
	if reason := in.unfit(key, in.table.Column(in.mapping.ClaimedBy)); reason != "" && in.draft.reasons[key] != yourAnswer {
		in.draft.omit(key, in.mapping.ClaimedBy, reason)
		in.mapping.ClaimedBy = ""
	}
}

// inferDeliveryTime maps the delivery time of a table that also has a status column.
func (in *inference) inferDeliveryTime(candidates []rowstore.Column) {
	for _, c := range candidates {
		if !in.draft.open("published_at") || in.setWritten("published_at", c, deliveryTimeComment) {
			return
		}
	}
}

// missingEvidence returns why a candidate cannot be confirmed for a role, or "".
func (in *inference) missingEvidence(role string, c rowstore.Column) string {
	name := plain(c.Name)
	switch role {
	case "version":
		if !in.isOptimisticLock(c) {
			return "nothing shows that it is an optimistic lock"
		}
	case "attempts":
		if c.Name == in.draft.facts.Counter {
			break
		}
		if !slices.Contains(in.evidence.counters, c.Name) {
			return "it is 0 in no row, unlike " + in.evidence.counters[0]
		}
		pending := in.evidence.pendingRows()
		if !in.worker.wanted && len(pending) > 0 && in.table.Rows.CountSet(c.Name) == len(in.table.Rows) && in.evidence.columnFor(errorRole)+in.evidence.columnFor(nextAttemptRole) == "" {
			return "it is 0 in no row, and no other column records failures"
		}
	case "claimed_by", "claimed_at":
		if !in.evidence.recordsClaim(c, in.mapping.Status, true) {
			return "nothing shows that a publisher sets it when it claims a row"
		}
	case "published_at":
		if reason := in.evidence.notDeliveryTime(c); reason != "" {
			return reason
		}
		if delivered := in.evidence.deliveredRows(); in.report.Preset == "" && !publishName.MatchString(name) && delivered.CountSet(c.Name) < len(delivered) {
			return "it is NULL in some delivered rows"
		}
	}
	return ""
}

// isOptimisticLock reports whether a column counts the updates of its own row.
func (in *inference) isOptimisticLock(c rowstore.Column) bool {
	if pending := in.evidence.unattempted(in.evidence.pendingRows()); len(pending) > 0 {
		initial, high := pending.Bounds(c.Name)
		if initial != high || initial > 1 {
			return false
		}
		if delivered := in.evidence.deliveredRows(); len(delivered) > 0 {
			low, _ := delivered.Bounds(c.Name)
			if low <= initial {
				return false
			}
			// Rows with the same history have the same value.
			if initial == 0 && len(delivered.GroupBy(c.Name)) < len(delivered) {
				return true
			}
		}
	}
	if strings.Contains(plain(c.Name), "lock") {
		return true
	}
	// With one task per aggregate and no payload, there is no event or schema to number.
	return in.report.holdsTasks() && in.table.Column(in.mapping.AggregateID).Unique
}
