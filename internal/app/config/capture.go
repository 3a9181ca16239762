package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// CaptureOptions adjusts `capture`. All keys except `start` require `capture: log`.
type CaptureOptions struct {
	// Where capture begins when `outrider migrate up` installs it. `snapshot` copies the existing
	// rows, and `now` ignores them. `slot` continues from another program's `slot` and `publication`.
	Start string `yaml:"start" default:"snapshot" enum:"snapshot|now|slot"`

	// Name of the replication slot. Up to 63 lowercase letters, digits and `_`.
	Slot string `yaml:"slot" means:"derived from the database and schema"`

	// Name of the publication. It is created if it does not exist.
	Publication string `yaml:"publication" means:"derived from the database and schema"`

	// Prefixes of the transactional `pg_logical_emit_message` calls to capture. `"*"` matches all.
	MessagePrefixes []string `yaml:"message_prefixes" means:"no messages"`
}

var slotForm = regexp.MustCompile(`^[a-z0-9_]{0,63}$`)

// pollingKeys are the keys of a mapping that only apply to a table that the relay polls.
var pollingKeys = []string{"published_at", "except", "status", "ignore_status", "attempts", "attempts_count", "error", "result",
	"next_attempt", "claimed_by", "claimed_at", "stuck_after", "version", "delivered", "where", "outside_where", "expires_at", "min_age", "on_delivery", "on_update_zone"}

// RequiresPolling reports whether a captured source refuses a key of a mapping, such as where.
func RequiresPolling(key string) bool { return slices.Contains(pollingKeys, key) }

// captures checks the captured sources, and then presents each as the native outbox that it fills.
func (k *checker) captures() {
	for i := range k.Sources {
		s, path := &k.Sources[i], fmt.Sprintf("sources[%d]", i)
		switch {
		case !k.sound(path+".capture", path+".capture_options", path+".table"):
		case s.Capture == "" && s.CaptureOptions != nil:
			k.bad(path+".capture_options", "has no effect; set capture to log or trigger")
		case s.Capture == "":
		case s.Table == nil:
			k.bad(path+".capture", "requires a table mapping; outrider adopt generates one")
		case s.SQLite != nil:
			k.bad(path+".capture", "is not supported on SQLite; remove it, so that the relay polls the table")
		case s.MySQL != nil && s.Capture == "log":
			k.bad(path+".capture", "log requires PostgreSQL; use trigger")
		default:
			k.capturedTable(path+".table", s)
			k.captureOptions(path+".capture_options", s)
			s.Captured, s.Table = s.Table, nil
		}
	}
}

func (k *checker) capturedTable(path string, s *Source) {
	for _, key := range pollingKeys {
		if _, given := k.at[join(path, key)]; given {
			k.bad(join(path, key), "cannot be used with capture, which sends every inserted row and never changes the table; remove it")
		}
	}
	k.refuseCapturedSQL(path)
	if strings.HasPrefix(s.Table.Topic, "=") {
		k.bad(path+".topic", "cannot be a constant with capture; set the target in the destination's to")
	}
	if s.Table.LargeObjects == "read" {
		k.bad(path+".large_objects", "cannot be read with capture; remove capture, so that the relay polls the table")
	}
}

func (k *checker) captureOptions(path string, s *Source) {
	switch o := s.CaptureOptions; {
	case o == nil:
	case s.Capture != "log" && (o.Start == "slot" || o.Slot+o.Publication != "" || len(o.MessagePrefixes) > 0):
		k.bad(path, "slots, publications and messages require capture: log")
	case o.Start == "slot" && (o.Slot == "" || o.Publication == ""):
		k.bad(path+".start", "is slot, which requires the keys slot and publication")
	case !slotForm.MatchString(o.Slot):
		k.bad(path+".slot", "is %q; expected up to 63 lowercase letters, digits and _", o.Slot)
	case len(o.Publication) > 63:
		k.bad(path+".publication", "exceeds 63 bytes")
	}
}
