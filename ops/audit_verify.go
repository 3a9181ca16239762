package ops

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"strings"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const maxAuditProblems = 100

// VerifyAuditRequest configures VerifyAudit.
type VerifyAuditRequest struct {
	// Head is the Head of an earlier verification, kept outside the database. It
	// reveals changes up to that entry even if all hashes were recomputed.
	Head string `json:"head,omitempty"`
}

// AuditVerification is the result of VerifyAudit.
type AuditVerification struct {
	Valid   bool  `json:"valid"`
	Entries int64 `json:"entries"`
	// Head is the hash of the newest entry, or empty if there is none.
	Head string `json:"head"`
	// Problems describes the first 100 inconsistencies.
	Problems []string `json:"problems"`
}

// VerifyAudit recomputes the hash chain to find modified, inserted and deleted
// entries. It reports them in the result, not as an error. It does not block appends.
func (l *AuditLog) VerifyAudit(ctx context.Context, r VerifyAuditRequest) (AuditVerification, error) {
	c := chainCheck{anchor: strings.ToLower(strings.TrimSpace(r.Head)), problems: []string{}}
	if raw, err := hex.DecodeString(c.anchor); c.anchor != "" && (err != nil || len(raw) != sha256.Size) {
		return AuditVerification{}, errorf(ErrInvalid, "head %q is not a hash of 64 hexadecimal digits", r.Head)
	}
	if err := l.Ready(ctx); err != nil {
		return AuditVerification{}, err
	}
	if err := c.run(ctx, l.db); err != nil {
		return AuditVerification{}, fmt.Errorf("read the audit log: %w", err)
	}
	return AuditVerification{Valid: len(c.problems) == 0, Entries: c.entries, Head: c.last.Hash, Problems: c.problems}, nil
}

// chainCheck examines the entries in order.
type chainCheck struct {
	head     opsdb.AuditLink // as recorded when the check began
	anchor   string          // cleared when an entry has this hash
	last     opsdb.AuditLink
	entries  int64
	problems []string
}

func (c *chainCheck) run(ctx context.Context, db *opsdb.DB) (err error) {
	if c.head, err = db.Audit.Head(ctx); err != nil {
		return err
	}
	for after, more := int64(math.MinInt64), true; more; after = c.last.ID {
		rows, err := db.Audit.RowsAfter(ctx, after, maxAuditPage)
		if err != nil {
			return err
		}
		for _, row := range rows {
			c.entry(row)
		}
		more = len(rows) == maxAuditPage
	}
	// Concurrent appends can have moved the head.
	current, err := db.Audit.Head(ctx)
	if err != nil {
		return err
	}
	if c.last.ID < c.head.ID {
		c.report("the log is truncated: it ends at entry %d instead of %d", c.last.ID, c.head.ID)
	}
	if c.last.ID > current.ID {
		c.report("the log ends at entry %d, but its recorded head is entry %d", c.last.ID, current.ID)
	}
	if c.anchor != "" {
		c.report("no entry has the hash %s: the log was truncated or rewritten, or belongs to another database", c.anchor)
	}
	return nil
}

func (c *chainCheck) entry(row opsdb.AuditRow) {
	switch next := c.last.ID + 1; {
	case row.ID == next+1:
		c.report("entry %d is missing", next)
	case row.ID > next:
		c.report("entries %d to %d are missing", next, row.ID-1)
	case row.ID < 1 || row.Hash != row.HashAfter(c.last.Hash):
		c.report("entry %d does not match its hash", row.ID)
	case row.ID == c.head.ID && row.Hash != c.head.Hash:
		c.report("entry %d does not match the recorded head", row.ID)
	}
	if row.Hash == c.anchor {
		c.anchor = ""
	}
	c.last = row.AuditLink
	c.entries++
}

func (c *chainCheck) report(format string, args ...any) {
	if len(c.problems) < maxAuditProblems {
		c.problems = append(c.problems, fmt.Sprintf(format, args...))
	}
}
