package ctxtime

import "time"

// minLimit is empty except in test builds, where the linker sets it to a duration; see scripts/program.
var minLimit string

// Limit returns d, a fixed time limit of a few seconds for a request. Test builds raise such limits to a
// common minimum, so that an overloaded machine does not look like a server that hangs.
func Limit(d time.Duration) time.Duration {
	if minLimit == "" {
		return d
	}
	minimum, _ := time.ParseDuration(minLimit) // an invalid value raises nothing
	return max(d, minimum)
}

// TotalLimit returns d, a fixed time limit for a sequence of requests that have their own Limit, such as
// those of a page. Test builds extend it, because a few raised limits would otherwise use all of it.
func TotalLimit(d time.Duration) time.Duration {
	const requests = 6
	return d + requests*Limit(0)
}
