package messages

import "strings"

// resemblance decides whether a message with a row's target and key, but another body, is that
// row's message. The other rows of the key, including those that were not added, have such messages too.
type resemblance struct {
	// confirmed has the targets on which the mapping reproduces the body of some row.
	confirmed map[string]bool
	// rare has, for each row without a message, the words of its body that few other rows have.
	rare map[*expected]map[string]bool
}

func newResemblance(rows []*expected) resemblance {
	r := resemblance{confirmed: map[string]bool{}, rare: map[*expected]map[string]bool{}}
	frequency := map[string]int{}
	for _, e := range rows {
		words := map[string]bool{}
		addWords(words, string(e.Body))
		for word := range words {
			frequency[word]++
		}
		if e.found == nil {
			r.rare[e] = words
		} else if e.found.Target == e.Target && e.found.body == e.body {
			r.confirmed[e.Target] = true
		}
	}
	for e, words := range r.rare {
		key := map[string]bool{}
		addWords(key, string(e.Key))
		for word := range words {
			if key[word] || frequency[word] > max(2, len(rows)/10) {
				delete(words, word)
			}
		}
	}
	return r
}

// accepts requires most of a row's rare words, unless the body differs for all rows of the target.
func (r resemblance) accepts(e *expected, o *observed) bool {
	return !r.confirmed[e.Target] || 2*o.sharedWords(r.rare[e]) > len(r.rare[e])
}

// countAmbiguous returns the number of rows whose message could also be that of another row,
// because it has the same body and no ID.
func countAmbiguous(rows []*expected) (total int) {
	groups := map[identity]int{}
	for _, e := range rows {
		if e.found != nil && (e.row.Record.ID == "" || !hasEventID(e.found, e) && !strings.EqualFold(string(e.found.Key), e.row.Record.ID)) {
			groups[identity{target: e.Target, body: e.body}]++
		}
	}
	for _, n := range groups {
		if n > 1 {
			total += n
		}
	}
	return total
}
