package migrationfiles

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

const timestampVersion = "20060102150405"

var numberedFile = regexp.MustCompile(`^(\d+)_.*\.(sql|go)$`)

// numbering continues the versions of a directory whose files are named VERSION_NAME.
type numbering struct {
	last   int64
	digits int
	now    time.Time
}

// openNumbering uses sequential versions of the given width if the directory has no migrations.
// The application can follow those with either kind of version.
func openNumbering(t Target, dir directory, digits int) (*numbering, error) {
	n := &numbering{digits: digits, now: t.Now}
	for _, name := range dir.names {
		match := numberedFile.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		version, err := strconv.ParseInt(match[1], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("the version of %s is too large", dir.join(name))
		}
		if version >= n.last {
			n.last, n.digits = version, len(match[1])
		}
	}
	return n, nil
}

// next returns a version that is higher than all others.
func (n *numbering) next() string {
	previous, err := time.Parse(timestampVersion, strconv.FormatInt(n.last, 10))
	if err != nil {
		n.last++
		return fmt.Sprintf("%0*d", n.digits, n.last)
	}
	// Each file takes one second. They begin a minute ago, so that the application's next migration follows them.
	at := previous.Add(time.Second)
	if recent := n.now.Add(-time.Minute); recent.After(at) {
		at = recent
	}
	version := at.UTC().Format(timestampVersion)
	n.last, _ = strconv.ParseInt(version, 10, 64) // it has only digits
	return version
}
