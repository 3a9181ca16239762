package ops

// Answer answers the question "Is it safe to send this again?" with "Yes", "Maybe", "No" or "Not needed".
// Text gives the reason.
func (r Resend) Answer() string {
	switch r.Verdict {
	case "safe":
		return "Yes"
	case "may_duplicate":
		return "Maybe"
	case "unnecessary":
		return "Not needed"
	}
	return "No"
}
