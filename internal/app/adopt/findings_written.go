package adopt

import "github.com/outrider-dev/outrider/rowstore"

// findWrittenColumns checks the columns that Outrider writes under a configured mapping.
func (rv *review) findWrittenColumns() {
	if !rv.evidence.configured {
		return
	}
	for _, key := range []string{"published_at", "attempts", "error", "next_attempt", "claimed_by", "claimed_at", "version"} {
		c := rv.table.Column(settingOf(key).scalar(rv.mapping))
		if c.Name == "" {
			continue
		}
		switch reason := rv.evidence.applicationData(key, c); {
		case reason != "":
			rv.add("application-data", "the relay overwrites column "+c.Name+", which appears to hold application data", reason,
				unmapAdvice(*rv.mapping, key)+", unless the column only tracks delivery")
		case key == "published_at":
			rv.findDeliveredPending(c.Name)
		case rv.evidence.delaysTasks(c.Name):
			rv.findDelayedTasks(c.Name)
		}
	}
}

// unmapAdvice returns how to keep Outrider from writing the column of a key. It advises removing
// the key only if the mapping then still loads and still records delivery.
func unmapAdvice(t rowstore.Table, key string) string {
	*settingOf(key).column(&t) = ""
	if t.Workers && (t.Attempts == "" || t.ClaimedAt == "") || key == "published_at" && t.Status == nil || t.ValidateRetention(false) != nil {
		return "map another column as " + key
	}
	return "remove " + key + " from the mapping"
}

// findDeliveredPending reports pending rows with a delivery time. Outrider clears it when it makes a row pending.
func (rv *review) findDeliveredPending(column string) {
	if rows := withValue(rv.evidence.pendingRows(), column); len(rows) > 0 {
		rv.add("delivered-pending", "delivered rows appear to have been made pending, so they are sent again",
			countRows(int64(len(rows)))+" in status "+rv.mapping.Status.Pending+" with a time in "+column+rv.table.Scope(),
			"if that is not intended, run outrider pause, and find the statement that reset the status or that sets "+column+" before delivery")
	}
}

// findDelayedTasks reports new tasks that wait for the retry delay because they already have a claim time.
func (rv *review) findDelayedTasks(column string) {
	e := rv.evidence
	if rows := withValue(e.unattempted(e.pendingRows()), column).Where(e.neverClaimed); len(rows) > 0 {
		rv.add("new-tasks-delayed", "column "+column+" delays new tasks, because workers wait for retry_delay after that time",
			"it is set in "+countRows(int64(len(rows)))+" that no worker has claimed"+rv.table.Scope(), "let the application leave "+column+" NULL on insert")
	}
}
