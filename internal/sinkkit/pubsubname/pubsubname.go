// Package pubsubname validates the names that Google Cloud Pub/Sub uses. It lets the configuration
// apply the sink's rules without linking the SDK.
package pubsubname

import (
	"net"
	"regexp"
	"strconv"
	"strings"
)

// TopicRule describes the names that IsTopic accepts.
const TopicRule = "a topic ID has 3 to 255 letters, digits or characters of -_.~+%, begins with a letter, and does not begin with goog"

var (
	project = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:-]*$`) // includes numbers, and IDs that begin with a domain
	region  = regexp.MustCompile(`^[a-z]+(-[a-z]+)+[0-9]+$`)
	host    = regexp.MustCompile(`^[A-Za-z0-9._:-]+$`)
)

// IsProject reports whether s has the form of a project ID or number.
func IsProject(s string) bool { return project.MatchString(s) }

// IsRegion reports whether s has the form of a region, such as us-east1.
func IsRegion(s string) bool { return region.MatchString(s) }

// IsAddress reports whether s has the form host:port.
func IsAddress(s string) bool {
	name, port, err := net.SplitHostPort(s)
	n, portErr := strconv.ParseUint(port, 10, 16)
	return err == nil && portErr == nil && n > 0 && host.MatchString(name)
}

// IsTopic reports whether s is a topic ID, or has the form projects/PROJECT/topics/ID.
func IsTopic(s string) bool {
	if rest, ok := strings.CutPrefix(s, "projects/"); ok {
		owner, id, _ := strings.Cut(rest, "/topics/")
		return IsProject(owner) && isID(id)
	}
	return isID(s)
}

func isID(s string) bool {
	if len(s) < 3 || len(s) > 255 || !isLetter(rune(s[0])) || strings.HasPrefix(s, "goog") {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool { return !isLetter(r) && !strings.ContainsRune("0123456789-_.~+%", r) })
}

func isLetter(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }

// GlobalEndpoint chooses a region for each request, and Pub/Sub preserves order only within a region.
const GlobalEndpoint = "pubsub.googleapis.com:443"
