package adopt

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore"
)

// The lengths of claimed_by. A worker writes "outrider-" and ten digits, and a relay the number of its lease.
const workerClaimLength, relayClaimLength = 19, 12

var (
	// codeValue matches constants such as INVALID_TOKEN, invalid_token and 404.
	codeValue = regexp.MustCompile(`^(?:[A-Z\d]+(?:[_.-][A-Z\d]+)*|[a-z\d]+(?:_[a-z\d]+)+)$`)
	// ownError matches the errors that Outrider has written, which begin with their class.
	ownError = regexp.MustCompile(`^[a-z_]*: `)
)

// capacity compares the columns of a table with what a relay or a worker writes to them.
type capacity struct {
	table       *sample.Table
	tasks       bool
	maxAttempts int // 0 if there is no limit
}

// UnfitColumns reports the columns of a configured mapping that cannot hold what is written to them.
// It is the part of Judge that is fast enough for startup.
func UnfitColumns(ctx context.Context, db *sql.DB, dialect outrider.Dialect, t rowstore.Table, maxAttempts int) ([]Finding, error) {
	table, err := sample.Open(ctx, db, dialect, t.Name)
	if err != nil {
		return nil, err
	}
	return capacity{table, t.Workers, maxAttempts}.findings(&t), nil
}

func (r *Report) capacity() capacity { return capacity{r.table, r.Tasks, r.MaxAttempts()} }

// unfit also applies a worker's limits to a table that so far only looks like one of tasks.
func (in *inference) unfit(key string, c rowstore.Column) string {
	k := in.report.capacity()
	k.tasks = k.tasks || in.report.holdsTasks()
	if key == "error" && k.requiresJSON(c) {
		return "its type is JSON, and the application may expect another value than a JSON string"
	}
	return k.unfit(key, c)
}

func (k capacity) findings(t *rowstore.Table) (found []Finding) {
	for _, x := range []struct{ key, effect, fix string }{
		{"attempts", "the count cannot reach max_attempts, so a row can be retried without end", "widen the column, or lower max_attempts"},
		{"error", "a failure cannot be recorded, or the application cannot read it", "map a text or JSON column as error, or remove error from the mapping"},
		{"result", "a result cannot be recorded", "map a text or JSON column as result, or remove result from the mapping"},
		{"claimed_by", "rows cannot be claimed", "map a text column of at least 20 characters as claimed_by, or remove claimed_by from the mapping"},
	} {
		c := k.table.Column(settingOf(x.key).scalar(t))
		if reason := k.unfit(x.key, c); reason != "" {
			found = append(found, Finding{"column-unfit", "column " + c.Name + " cannot hold what is written to it as " + x.key + "; " + x.effect, reason, x.fix})
		}
	}
	return found
}

// unfit returns why a column cannot hold the values of a key, or "".
func (k capacity) unfit(key string, c rowstore.Column) string {
	if c.Name == "" || !slices.Contains([]string{"attempts", "error", "result", "claimed_by"}, key) {
		return ""
	}
	claimLength := relayClaimLength
	if k.tasks {
		claimLength = workerClaimLength
	}
	switch largest, listed := k.table.MaxInteger(c.Name), k.table.ListedValues(c.Name); {
	case key == "attempts" && largest < int64(k.maxAttempts):
		return fmt.Sprintf("it counts only up to %d, and max_attempts is %d", largest, k.maxAttempts)
	case key == "attempts":
	case len(listed) > 0:
		return "it accepts only " + showValues(listed[:min(len(listed), maxStates)]) + ", and Outrider writes other text"
	case key == "claimed_by" && k.requiresJSON(c):
		return "its type is JSON, and the relay writes plain text"
	case key == "claimed_by" && c.Length > 0 && c.Length < claimLength && k.table.DB.Dialect != outrider.SQLite: // SQLite ignores the length
		return fmt.Sprintf("it holds %d characters, and a claim needs %d", c.Length, claimLength)
	case key == "error":
		if code := k.code(c); code != "" {
			return "its values are codes, such as " + showValue(c.Name, code) + ", and Outrider writes sentences"
		}
	}
	return ""
}

// requiresJSON also recognizes MariaDB's JSON, which is text with a check constraint.
func (k capacity) requiresJSON(c rowstore.Column) bool {
	return sample.IsJSON(c) || slices.ContainsFunc(k.table.Checks(c.Name), func(x sample.Check) bool { return strings.HasPrefix(x.Definition, "json_valid(") })
}

// code returns a value of a column in which the application stores only constants, or "".
func (k capacity) code(c rowstore.Column) (example string) {
	for _, value := range k.table.Prefixes(c.Name) {
		switch {
		case value == "", value == errtext.Erased, ownError.MatchString(value):
		case !codeValue.MatchString(value):
			return ""
		default:
			example = value
		}
	}
	return example
}
