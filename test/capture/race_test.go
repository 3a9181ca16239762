//go:build race && linux

package capture

// underRace reports that the race detector multiplies the memory of the relay.
const underRace = true
