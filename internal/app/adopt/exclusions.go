package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// exclusion is a column that holds a row back while it is set.
type exclusion struct {
	rowstore.Column
	why   string
	claim bool // it marks a row that a publisher has claimed
}

// usable reports whether except can list the column. It cannot list a number that is 0 when unset.
func (x exclusion) usable() bool {
	return x.Is("truth") || x.Null && (!x.Is("number") || strings.HasSuffix(plain(x.Name), "at"))
}

// findExclusions picks the columns that mark a row as given up, held back or claimed. It skips
// failure times and claims if the status has values for them.
func findExclusions(p *picker, statusFails, statusClaims bool) (found []exclusion) {
	add := func(why string, claim bool, names ...string) {
		if c := p.find(nil, names...); c != nil {
			found = append(found, exclusion{*c, why, claim})
		}
	}
	for _, stop := range slices.Concat(givenUp, heldBack) {
		add("the row is not sent while this flag is set", false, stop, "is"+stop)
		switch {
		case stop != "failed":
			add("the row is not sent unless this is NULL", false, stop+"at", stop+"on")
		case !statusFails:
			add("marks a permanent failure; remove this line if it is also set before a retry", false, "failedat", "failedon", "failedtime", "faileddate")
		}
	}
	if !statusClaims {
		add("marks a row claimed by another publisher; it stays set if that publisher crashes", true, "lockedat", "claimedat", "reservedat", "processingat", "performedat", "startedat",
			"lockedby", "claimedby", "reservedby", "lockedbyid", "locked", "islocked", "inprogress", "isprocessing", "processing")
	}
	return found
}
