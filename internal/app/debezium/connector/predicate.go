package connector

import "strings"

// topicSet describes the topics that the outbox's records can have at one point in the chain of transformations.
type topicSet struct {
	prefix string
	exact  bool // the prefix is the only topic
	// tombstones is set if a record's value can be null.
	tombstones bool
}

// verdict tells to which of the outbox's records a condition applies.
type verdict int

const (
	notAtAll  verdict = -1
	sometimes verdict = 0 // or unknown
	always    verdict = 1
)

func (s *settings) topicMatches(t topicSet, pattern string) verdict {
	if s.patternWork > maxPatternWork {
		return sometimes
	}
	pattern = markVariables(pattern)
	compiled, err := s.compile("^(?:"+pattern+")$", t.prefix)
	unanchored, unbalanced := s.compile(pattern, "")
	if err != nil || unbalanced != nil {
		return sometimes
	}
	// A variable in the prefix is assumed to match like any other name.
	if compiled.MatchString(t.prefix) && (t.exact || strings.HasSuffix(pattern, ".*") && !strings.HasSuffix(pattern, `\.*`) || strings.HasSuffix(pattern, "(.*)")) {
		return always
	}
	literal, _ := unanchored.LiteralPrefix()
	switch {
	case strings.Contains(pattern, "heartbeat") && !strings.Contains(pattern, "|") && !strings.Contains(t.prefix, "heartbeat"):
		return notAtAll
	case isDeferred(t.prefix), isDeferred(pattern):
		return sometimes
	case t.exact, !strings.HasPrefix(literal, t.prefix) && !strings.HasPrefix(t.prefix, literal):
		return notAtAll
	}
	return sometimes
}

// applies evaluates the predicate of the transformation whose options have a prefix.
func (s *settings) applies(prefix string, topics topicSet) (v verdict) {
	alias := s.values[prefix+"predicate"]
	if alias == "" {
		return always
	}
	switch options := "predicates." + alias + "."; simpleName(s.values[options+"type"]) {
	case "TopicNameMatches":
		v = s.topicMatches(topics, s.values[options+"pattern"])
	case "RecordIsTombstone":
		if !topics.tombstones {
			v = notAtAll
		}
	}
	if strings.EqualFold(s.values[prefix+"negate"], "true") {
		return -v
	}
	return v
}

func simpleName(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }
