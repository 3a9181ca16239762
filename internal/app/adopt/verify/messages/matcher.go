package messages

import (
	"bytes"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
)

const (
	// maxKeptBytes limits the memory for observed messages.
	maxKeptBytes = 64 << 20
	// messageOverhead estimates the memory of a message's words and index entries.
	messageOverhead = 1024
	// minDistinctive is the length from which a value is unlikely to recur by coincidence.
	minDistinctive = 16
	// maxRanked limits the messages that are ranked for one row and one kind of evidence.
	maxRanked = 2 * MaxRows
)

// evidence is what a row and a message have in common. Stronger evidence has a lower value.
type evidence uint8

const (
	targetKeyBody   evidence = iota
	targetID                 // the message contains the row's event ID or primary key
	targetField              // a stream entry without a body has a field that the mapping sends
	targetBody               // the key differs
	targetContent            // the body is a member of the payload, or another column of the row
	targetEnvelope           // the payload is a member of the body
	bodyID                   // the target differs
	keyBody                  // the target differs
	distinctiveBody          // the target and the key differ
	targetKey                // the body differs
	evidenceKinds
)

// clue is an index key. A row and a message that share one may belong together.
type clue struct {
	evidence     evidence
	target, text string
	body         digest
}

// matcher assigns the publisher's messages to rows, each message to at most one row.
// It keeps only the messages that share a clue with a row.
type matcher struct {
	rows   []*expected
	differ differ
	clues  map[*expected][]clue
	kept   map[clue][]*observed // has an entry for each clue of a row

	resemblance resemblance // for the evidence targetKey

	offered   int // messages so far
	keptBytes int
	overflow  bool // a message with a clue was dropped
}

func newMatcher(rows []*expected, d differ) *matcher {
	m := &matcher{rows: rows, differ: d, clues: map[*expected][]clue{}, kept: map[clue][]*observed{}}
	bodies := map[digest]int{}
	for _, e := range rows {
		bodies[e.body]++
	}
	for _, e := range rows {
		m.clues[e] = rowClues(e, bodies[e.body] == 1)
		for _, c := range m.clues[e] {
			m.kept[c] = nil
		}
	}
	return m
}

func rowClues(e *expected, uniqueBody bool) (clues []clue) {
	key, r := string(e.Key), &e.row.Record
	for _, id := range []string{r.ID, r.Row} {
		if id = strings.ToLower(id); id != "" {
			clues = append(clues, clue{bodyID, "", id, e.body})
			if !e.excluded { // the message of a later event can refer to an event that was never sent
				clues = append(clues, clue{targetID, e.Target, id, digest{}})
			}
		}
	}
	if uniqueBody && len(e.Body) >= minDistinctive {
		if e.row.Optional {
			clues = append(clues, clue{targetBody, e.Target, "", e.body})
		}
		if !e.row.Unfinished {
			clues = append(clues, clue{distinctiveBody, "", "", e.body})
		}
	}
	if e.row.Optional && uniqueBody {
		clues = append(clues, clue{targetKeyBody, e.Target, key, e.body})
	}
	if !e.sendable() || e.row.Optional { // weaker evidence could be the message of another row
		return clues
	}
	clues = append(clues, clue{targetKeyBody, e.Target, key, e.body}, clue{targetBody, e.Target, "", e.body})
	if key != "" {
		clues = append(clues, clue{keyBody, "", key, e.body}, clue{targetKey, e.Target, key, digest{}})
	}
	for _, h := range e.Headers {
		clues = append(clues, clue{targetField, e.Target, h.Name + "=" + h.Value, digest{}})
	}
	addContent := func(_ []string, text []byte) {
		if isContent(text) {
			clues = append(clues, clue{targetContent, e.Target, "", digestOf(text)})
		}
	}
	clues = append(clues, clue{targetEnvelope, e.Target, "", digestOf(r.Payload)})
	addContent(nil, r.Payload)
	visitMembers(r.Payload, nil, addContent)
	for _, value := range e.row.Columns {
		addContent(nil, []byte(value))
	}
	return clues
}

// isContent reports whether a value could be a body that identifies its row.
func isContent(text []byte) bool {
	return len(text) >= minDistinctive || len(text) > len("{}") && text[0] == '{'
}

var uuidPattern = regexp.MustCompile(`[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}`)

// idHeader matches the names of headers whose value can be a short event ID, such as a number.
var idHeader = regexp.MustCompile(`(?i)^_*(ce|(x.)?(event|message|outbox)|nats.msg)?.?id_*$`)

func messageClues(o *observed) []clue {
	key := string(o.Key)
	clues := []clue{{targetKey, o.Target, key, digest{}}}
	bodies := []digest{o.body}
	ids := uuidPattern.FindAllString(key+" "+string(o.Body), maxWords)
	for _, h := range o.Headers {
		if len(h.Value) >= minDistinctive || idHeader.MatchString(h.Name) {
			ids = append(ids, h.Value)
		}
		if o.FieldsOnly {
			bodies = append(bodies, digestOf([]byte(h.Value)))
			clues = append(clues, clue{targetField, o.Target, h.Name + "=" + h.Value, digest{}})
		}
	}
	for _, id := range ids {
		clues = append(clues, clue{targetID, o.Target, strings.ToLower(id), digest{}}, clue{bodyID, "", strings.ToLower(id), o.body})
	}
	for _, body := range bodies {
		clues = append(clues, clue{targetKeyBody, o.Target, key, body}, clue{targetBody, o.Target, "", body}, clue{keyBody, "", key, body},
			clue{targetContent, o.Target, "", body}, clue{distinctiveBody, "", "", body})
	}
	visitMembers(o.Body, nil, func(_ []string, text []byte) {
		if isContent(text) {
			clues = append(clues, clue{targetEnvelope, o.Target, "", digestOf(text)})
		}
	})
	return clues
}

// offer keeps a copy of a message if it may belong to a row.
func (m *matcher) offer(o *observed) {
	m.offered++
	o.body, o.arrival = digestOf(o.Body), m.offered
	clues := slices.DeleteFunc(messageClues(o), func(c clue) bool {
		kept, wanted := m.kept[c]
		// Other producers can share a key without limit, so this evidence must not use up the memory.
		return !wanted || c.evidence == targetKey && (o.Earlier || len(kept) >= maxRanked || m.keptBytes > maxKeptBytes/2)
	})
	if len(clues) == 0 {
		return
	}
	if m.keptBytes > maxKeptBytes {
		m.overflow = true
		return
	}
	o.Key, o.Body = bytes.Clone(o.Key), bytes.Clone(o.Body)
	m.keptBytes += len(o.Key) + len(o.Body) + messageOverhead
	for _, h := range o.Headers {
		m.keptBytes += len(h.Name) + len(h.Value)
	}
	for _, c := range clues {
		o.repeats = o.repeats || c.evidence == targetKeyBody
		m.kept[c] = append(m.kept[c], o)
	}
}

// assignEqual assigns the messages that have no difference. It reports whether every sendable
// row now has one.
func (m *matcher) assignEqual() (complete bool) {
	complete = true
	for _, e := range m.rows {
		if e.found != nil || !e.sendable() {
			continue
		}
		for o := range m.candidates(e, targetKeyBody, targetField) {
			if m.differ.equal(e, o) {
				e.found, o.taken = o, true
				break
			}
		}
		complete = complete && (e.found != nil || e.row.Optional)
	}
	return complete
}

// assignClosest gives each remaining row the most similar message that shares evidence from
// first to last. Stronger evidence is used first, for all rows.
func (m *matcher) assignClosest(first, last evidence) {
	for kind := first; kind <= last; kind++ {
		if kind == targetKey {
			m.resemblance = newResemblance(m.rows)
		}
		// A message goes to the row that it resembles most, even if an earlier row has no other.
		var pairs []rankedPair
		for _, e := range m.rows {
			// If a row's body is on the broker but belongs to an identical row, the body is not what differs.
			if e.found == nil && (kind != targetKey || len(m.kept[clue{targetKeyBody, e.Target, string(e.Key), e.body}]) == 0) {
				pairs = append(pairs, m.rank(e, kind))
			}
		}
		slices.SortStableFunc(pairs, func(a, b rankedPair) int { return b.score - a.score })
		for _, p := range pairs {
			if p.message != nil && p.message.taken {
				p = m.rank(p.row, kind)
			}
			if p.message != nil {
				p.row.found, p.message.taken = p.message, true
			}
		}
	}
}

type rankedPair struct {
	row     *expected
	message *observed // nil if there is no candidate
	score   int
}

func (m *matcher) rank(e *expected, kind evidence) rankedPair {
	best, ranked := rankedPair{row: e}, 0
	for o := range m.candidates(e, kind) {
		if o.repeats && kind != targetKeyBody && !hasEventID(o, e) || kind == targetKey && !m.resemblance.accepts(e, o) {
			continue
		}
		score := 2 * o.sharedWords(e.words)
		if !o.Earlier {
			score++
		}
		if best.message == nil || score > best.score {
			best.message, best.score = o, score
		}
		if ranked++; ranked == maxRanked {
			break
		}
	}
	return best
}

// hasEventID reports whether a header contains the row's event ID.
func hasEventID(o *observed, e *expected) bool {
	return slices.ContainsFunc(o.Headers, func(h readback.Header) bool { return strings.EqualFold(h.Value, e.row.Record.ID) })
}

// candidates yields the unassigned messages that share a kind of evidence with a row.
func (m *matcher) candidates(e *expected, kinds ...evidence) iter.Seq[*observed] {
	return func(yield func(*observed) bool) {
		for _, c := range m.clues[e] {
			if !slices.Contains(kinds, c.evidence) {
				continue
			}
			for _, o := range m.kept[c] {
				if !o.taken && !yield(o) {
					return
				}
			}
		}
	}
}

// unassigned reports whether a row has no message yet.
func (m *matcher) unassigned() bool {
	return slices.ContainsFunc(m.rows, func(e *expected) bool { return e.found == nil })
}
