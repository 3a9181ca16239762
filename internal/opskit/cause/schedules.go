package cause

// SchedulesUnread describes a worker whose probe for schedules gets a 2xx response without Outrider-Probe.
// Doctor merges its own finding with that of a running worker, because they have this same message.
func SchedulesUnread(worker string) string {
	return "worker " + worker + " cannot read its endpoint's schedules, so recurring tasks may not run; the probe gets a 2xx response without Outrider-Probe"
}

// SchedulesUnreadFix is the remedy for SchedulesUnread.
const SchedulesUnreadFix = "mount the endpoint before middleware that answers OPTIONS requests, such as CORS; if it declares no schedules, set endpoint_schedules: false"
