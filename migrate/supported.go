package migrate

import (
	"fmt"
	"strconv"

	"github.com/outrider-dev/outrider"
)

// supportedVersions are the versions of a set that an upgrade from the previous release can meet.
// Update them after each release, together with Spring's MigrationSet.
type supportedVersions struct {
	// oldest is the oldest version that this program runs on. It is the oldest that the previous
	// release creates by default, which for Tasks and for Stream on MySQL is that of the Spring starter.
	oldest int
	// previous is the newest version that the previous release accepts.
	previous int
}

func (m *migrator) supported() supportedVersions {
	switch m.Set {
	case Stream:
		return map[outrider.Dialect]supportedVersions{outrider.Postgres: {5, 5}, outrider.MySQL: {4, 4}, outrider.SQLite: {4, 4}}[m.Dialect]
	case Tasks:
		return map[outrider.Dialect]supportedVersions{outrider.Postgres: {4, 4}, outrider.MySQL: {5, 5}, outrider.SQLite: {4, 4}}[m.Dialect]
	case Rows:
		return supportedVersions{3, 3}
	case Positions:
		return supportedVersions{4, 4}
	case Ops:
		return supportedVersions{7, 7}
	default:
		return supportedVersions{1, 1}
	}
}

// tooOld returns ErrOlder for an existing set that this program does not run on. The command of its
// hint stops at a version that the previous release accepts, because its relays may still be running.
func (m *migrator) tooOld(s *state) error {
	found, oldest := s.version(), m.supported().oldest
	if found == 0 || found >= oldest {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("%w: the set %s is at version %d, but version %d is required", ErrOlder, m.Set, found, oldest),
		"run: "+m.commandUpTo(oldest))
}

func (m *migrator) commandUpTo(version int) string {
	return "outrider migrate up" + m.set.flag + " --to " + strconv.Itoa(version) + m.schema().flag()
}
