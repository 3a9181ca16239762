//go:build !race && linux

package capture

const underRace = false
