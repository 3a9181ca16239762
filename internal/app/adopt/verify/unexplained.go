package verify

import (
	"fmt"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// IgnoreUnexplainedFlag is the command-line flag that sets Config.IgnoreUnexplained.
const IgnoreUnexplainedFlag = "--ignore-unexplained"

// judgeUnexplained reports the messages that nobody may send after the switch. skipped is the number
// of finished rows whose message was not searched for.
func (e *evidence) judgeUnexplained(r *Report, result *messages.Report, skipped int) {
	if !result.Counted {
		r.Notes = append(r.Notes, "The watch was too short to check for messages that no row explains.")
		return
	}
	report := func(count int, f Finding) {
		if count <= 0 {
			return
		}
		r.Unexplained += count
		if f.What = fmt.Sprintf("%s (messages: %d)", f.What, count); e.ignoreUnexplained {
			r.Notes = append(r.Notes, "Not compared, because of "+IgnoreUnexplainedFlag+": "+f.What+".")
		} else {
			r.add(false, nil, f)
		}
	}
	unexplained, copies := result.Unexplained, result.Copies
	if e.shown.masks() {
		unexplained.Excerpt = errtext.Masked
	}
	report(unexplained.Messages-skipped, Finding{Name: "unexplained", What: "the mapped targets have messages that no observed row explains",
		Example: e.shown.name(unexplained.Position) + ": " + unexplained.Excerpt, Key: "table.where",
		Advice: "check whether the publisher sends rows that the mapping excludes, or several messages for a row; if the messages belong to " +
			"other producers, or to rows that were deleted or finished too quickly to be read, use " + IgnoreUnexplainedFlag})
	report(copies.Messages, Finding{Name: "copied", What: "the bodies of rows are also on other targets, but the relay sends each row to one target",
		Row: copies.Row, Example: "also at " + e.shown.name(copies.Position),
		Advice: "if the publisher sends these copies, arrange another sender for them; if another program does, use " + IgnoreUnexplainedFlag})
	r.Notes = append(r.Notes, "Targets that the mapping does not use were checked only for bodies of 16 or more bytes that identify an observed row.")
}
