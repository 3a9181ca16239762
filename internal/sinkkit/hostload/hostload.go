// Package hostload lets a sink with several hosts tell the relay which of them has a backlog.
// Only the diagnosis uses it.
package hostload

// Load names the hosts that have a backlog. It is zero if the sink has only one host.
type Load struct {
	// Paced is the host for whose rate the most messages were recently deferred.
	Paced string
	// Busiest is the host that has more than half of the sink's requests. If some of them are queued,
	// Setting is the configuration key of the limit that they have reached, and Limit its value.
	Busiest string
	Setting string
	Limit   int
}

// Reporter is a sink that reports its Load. It is safe for concurrent use.
type Reporter interface{ HostLoad() Load }
