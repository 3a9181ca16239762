package testkit

import (
	"math/rand/v2"
	"strings"
)

// awkwardParts have a meaning in YAML, in templates or in the expansion of variables.
var awkwardParts = strings.Split(`no|Yes|off|n|null|NULL|~|true|1e3|0x1F|007|1_000|_1|.inf|.nan|2024-01-01|12:30|(none)|sql|env|<<|---|`+
	`${X}|${X:-y}|$${X}|${|$|{type}|{|}|[|]|,|: |:|- |-|? | #|#|&a|*a|!x|%|@|>|'|"|\|\n|\ue000|=|a|é|한|😀|`+
	"`| |  |\t|\n|\r\n|\r|\x1b|\x7f|\u0085|\u00a0|\u2028|\ufeff", "|")

// AwkwardText returns a short string that is likely to change if it is written to a configuration
// file without quoting.
func AwkwardText(random *rand.Rand) (text string) {
	for range 1 + random.IntN(3) {
		text += awkwardParts[random.IntN(len(awkwardParts))]
	}
	return text
}
