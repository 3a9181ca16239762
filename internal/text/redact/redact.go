// Package redact masks the credentials in URLs and DSNs. Unlike url.URL.Redacted, it
// also handles malformed ones, which are the ones that error messages quote.
package redact

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const mask = "xxxxx"

// URL returns a URL, DSN or address with its credentials masked: the password or token
// before @, and parameters with names such as password and token. For a secret in a path,
// see Webhook.
func URL(s string) string {
	var kept []string
	from := 0
	for _, c := range credentials(s) {
		kept, from = append(kept, s[from:c.start]), c.end
	}
	return strings.Join(append(kept, s[from:]), mask)
}

// Replacer returns a replacer that masks the credentials of the given URLs wherever a
// message quotes them. It matches each with its delimiter, so that a short password does
// not mask unrelated words.
func Replacer(urls ...string) *strings.Replacer {
	var pairs [][2]string
	for _, s := range urls {
		for _, c := range credentials(s) {
			text, masked := c.prefix+s[c.start:c.end]+c.suffix, c.prefix+mask+c.suffix
			quoted := strconv.Quote(text)
			pairs = append(pairs, [2]string{text, masked}, [2]string{quoted[1 : len(quoted)-1], masked})
		}
	}
	return longestFirst(pairs)
}

// longestFirst orders the pairs, because one secret can be a prefix of another.
func longestFirst(pairs [][2]string) *strings.Replacer {
	slices.SortFunc(pairs, func(a, b [2]string) int { return len(b[0]) - len(a[0]) })
	var oldNew []string
	for _, p := range pairs {
		oldNew = append(oldNew, p[:]...)
	}
	return strings.NewReplacer(oldNew...)
}

// credential is the position of a secret in a URL, and the text that delimits it.
type credential struct {
	start, end     int
	prefix, suffix string
}

// credentials returns the secrets of s in order, without overlaps.
func credentials(s string) []credential {
	all := secretParameters(s)
	if c, ok := loginSecret(s); ok {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b credential) int { return a.start - b.start })
	var merged []credential
	for _, c := range all {
		switch last := len(merged) - 1; {
		case last < 0 || c.start > merged[last].end:
			merged = append(merged, c)
		case c.end > merged[last].end:
			merged[last].end, merged[last].suffix = c.end, c.suffix
		}
	}
	return merged
}

const secretName = `(?:password|passwd|pwd|secret|token|(?:api|access)[_-]?key|signature|credentials?)`

var (
	queryParameter = regexp.MustCompile(`(?i)((?:` + secretName + `|[?&](?:key|sig|code|auth|pass))=)([^&]+)`)
	keywordValue   = regexp.MustCompile(`(?is)(` + secretName + `\s*=\s*)('(?:[^'\\]|\\.)*'?|(?:\\.|\S)+)`)
	keywordDSN     = regexp.MustCompile(`^\s*\w+\s*=`)
	templateField  = regexp.MustCompile(`^\{[\w.|-]+\}$`)

	schemePrefix   = regexp.MustCompile(`^\W*(?:jdbc:)?([\w+.-]*)://`)
	databaseScheme = regexp.MustCompile(`(?i)^(postgres|mysql|mariadb)`)
	fileScheme     = regexp.MustCompile(`(?i)^(sqlite|file|log):`)
	queryStart     = regexp.MustCompile(`/[^/?]*(\?)[\w.-]+=`)
)

func secretParameters(s string) []credential {
	pattern := queryParameter
	if keywordDSN.MatchString(s) {
		pattern = keywordValue
	}
	var found []credential
	for _, m := range pattern.FindAllStringSubmatchIndex(s, -1) {
		if pattern == keywordValue || !templateField.MatchString(s[m[4]:m[5]]) {
			found = append(found, credential{start: m[4], end: m[5], prefix: s[m[2]:m[3]]})
		}
	}
	return found
}

// loginSecret finds the password in user:password@, or the token in token@. The login
// extends to the last @, because a password may contain unescaped delimiters.
func loginSecret(s string) (credential, bool) {
	if fileScheme.MatchString(s) || keywordDSN.MatchString(s) && !strings.Contains(s, "://") {
		return credential{}, false
	}
	start, scheme := 0, ""
	if m := schemePrefix.FindStringSubmatch(s); m != nil {
		start, scheme = len(m[0]), m[1]
	}
	rest := s[start:]
	if u, err := url.Parse(s); err == nil && u.Host != "" { // in a valid URL, @ can be data
		if u.User == nil && strings.HasPrefix(u.Scheme, "http") {
			return credential{}, false
		}
		if m := queryStart.FindStringSubmatchIndex(rest); m != nil {
			rest = rest[:m[2]]
		}
	}
	login := rest[:max(0, strings.LastIndexByte(rest, '@'))]
	end := start + len(login)
	user, password, _ := strings.Cut(login, ":")
	if password != "" {
		return credential{start: end - len(password), end: end, suffix: "@"}, true
	}
	isToken := user != "" && scheme != "" && !databaseScheme.MatchString(scheme) && !strings.Contains(user, "/")
	return credential{start: start, end: end, suffix: "@"}, isToken
}
