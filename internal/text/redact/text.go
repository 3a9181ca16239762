package redact

import "regexp"

// secretForm finds what looks like a secret in free text: token=..., "password": "...", Bearer ...
var secretForm = regexp.MustCompile(`(?i)((?:api[_-]?key|token|secret|passw(?:or)?d|authorization|signature|session|cookie)["']?\s*[:=]\s*["']?(?:bearer |basic )?|bearer )[^\s"'&,;<>{}]+`)

// Text masks what looks like a secret in a text of unknown form, such as a response or an exception.
func Text(s string) string { return secretForm.ReplaceAllString(s, "$1***") }
