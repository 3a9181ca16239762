package schema

import (
	"cmp"
	"slices"
	"strings"
)

const maxVersionLength = 64

// ParseVersion normalizes a version: numbers separated by dots or hyphens, such as
// 2, 1.4 or 2026-03-01. It removes surrounding space and a leading v.
func ParseVersion(text string) (version string, ok bool) {
	version = strings.TrimSpace(text)
	if version != "" && (version[0] == 'v' || version[0] == 'V') {
		version = version[1:]
	}
	afterDigit := false
	for _, c := range version {
		digit := c >= '0' && c <= '9'
		if !digit && (!afterDigit || !isVersionSeparator(c)) {
			return "", false
		}
		afterDigit = digit
	}
	return version, afterDigit && len(version) <= maxVersionLength
}

func isVersionSeparator(c rune) bool { return c == '.' || c == '-' }

// compareVersions orders versions numerically, so that 10 follows 9.
func compareVersions(a, b string) int {
	return slices.CompareFunc(strings.FieldsFunc(a, isVersionSeparator), strings.FieldsFunc(b, isVersionSeparator), func(a, b string) int {
		a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
}
