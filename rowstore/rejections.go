package rowstore

// Classes of isolated rows: rows that the database rejected a write to, or that are unreadable.
const (
	classClaimRejected      = "claim_rejected"      // not sent
	classUpdateRejected     = "update_rejected"     // a failure or a release was not written
	classCompletionRejected = "completion_rejected" // delivered, but not marked or deleted
)

// rejection is why one row was left unchanged.
type rejection struct {
	err      error
	class    string
	free     bool   // the row does not block its key
	attempts int    // including an attempt that could not be written
	outcome  string // the error of that attempt
}

// rejections collects the rejected rows of one transaction, across its restarts.
type rejections struct {
	rows map[place]*rejection
	// searching is set after a statement was rejected. Statements then run under savepoints.
	searching bool
}

// isolated reports whether x describes an isolated row. x may be nil.
func (x *exception) isolated() bool {
	return x != nil && x.state == failed &&
		(x.class == classClaimRejected || x.class == classUpdateRejected || x.class == classCompletionRejected)
}

// blocks reports whether a row must wait for another row of its key. An isolated row does not
// block earlier rows: they may be what it conflicts with.
func (xs *exceptions) blocks(key string, id place) bool {
	head := xs.heads[key]
	return head != nil && (!head.isolated() || head.at < id)
}
