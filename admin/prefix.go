package admin

import (
	"net/http"
	"net/url"
	"path"
	"strings"
)

// cleanPrefix returns "", or an escaped path that has no final slash.
func cleanPrefix(prefix string) string {
	u := url.URL{Path: path.Clean("/" + strings.TrimSpace(prefix))}
	return strings.TrimSuffix(u.EscapedPath(), "/")
}

// isClean reports whether http.ServeMux serves p without a redirect, which would lose the prefix.
func isClean(p string) bool { return p == path.Clean(p) }

// splitPrefix returns the prefix that the client sees, and the request's URL without
// it. A proxy or http.StripPrefix may already have removed the prefix.
func splitPrefix(r *http.Request, configured string) (string, *url.URL) {
	prefix, rest := configured, r.URL.EscapedPath()
	if stripped := strippedPrefix(r); stripped != "" {
		if prefix == "" {
			prefix = stripped
		}
	} else if strings.HasPrefix(rest+"/", prefix+"/") {
		rest = rest[len(prefix):]
	}
	u := *r.URL
	u.RawPath = "/" + strings.Trim(rest, "/")
	u.Path, _ = url.PathUnescape(u.RawPath) // EscapedPath is always valid
	return prefix, &u
}

// strippedPrefix returns what an outer handler has removed from the path.
func strippedPrefix(r *http.Request) string {
	if original, err := url.ParseRequestURI(r.RequestURI); err == nil {
		if stripped, ok := strings.CutSuffix(original.Path, r.URL.Path); ok {
			return cleanPrefix(stripped)
		}
	}
	return ""
}
