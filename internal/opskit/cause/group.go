package cause

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

const (
	// A longer error keeps its start, and of the rest only what identifies its kind.
	maxGroupBytes = 300
	maxLateMarks  = 6
	// tracebackEnd is how much of the end of a Python traceback is kept, because that has its exception.
	tracebackEnd = 120

	tracebackStart = "Traceback (most recent call last)"

	// Omission replaces the middle of a long error.
	Omission = " … "
)

// Group returns the text by which FAILED events are grouped. It replaces numbers, IDs and email
// addresses with #, and collapses white space. It keeps status codes, error codes and the names of
// exceptions, because an operator redrives a whole group after one repair.
func Group(message string) string { return string(AppendGroup(nil, []byte(message))) }

// AppendGroup appends the result of Group to out. Stores call it for each FAILED row.
func AppendGroup(out, message []byte) []byte {
	start := len(out)
	message = bytes.TrimSpace(message)
	var late [][]byte // the codes and exceptions beyond maxGroupBytes
	var at wordContext
	for len(message) > 0 {
		if n := koreanCodeLabel(message); n > 0 {
			out, message, at = append(out, message[:n]...), message[n:], wordContext{word: []byte("code")}
			continue
		}
		if c := message[0]; !isAlphanumeric(c) {
			if c > ' ' {
				out = append(out, c)
			} else if len(out) > start && out[len(out)-1] != ' ' {
				out = append(out, ' ')
			}
			message = message[1:]
			at.skip(c)
			continue
		}
		n, kept, mark := at.next(message)
		if word := message[:n]; mark && len(out)-start+n > maxGroupBytes {
			late = append(slices.DeleteFunc(late, func(w []byte) bool { return bytes.Equal(w, word) }), word)
		}
		if out = append(out, message[:kept]...); kept < n {
			out = append(out, '#')
		}
		at = wordContext{before: at.word, word: message[:n]}
		message = message[n:]
	}
	if len(out)-start > maxGroupBytes {
		out = append(out[:start], shorten(out[start:], late)...)
	}
	return out
}

// shorten ignores the end of most errors, because IDs shift the point at which a column truncates them.
func shorten(group []byte, late [][]byte) []byte {
	end := max(maxGroupBytes, len(group)-tracebackEnd)
	parts := [][]byte{bytes.TrimSpace(group[:runeStart(group, maxGroupBytes)])}
	if len(late) > 0 {
		parts = append(parts, bytes.Join(late[max(0, len(late)-maxLateMarks):], []byte(" ")))
	}
	if IsTraceback(group) {
		parts = append(parts, bytes.TrimSpace(group[runeStart(group, end):]))
	}
	return bytes.Join(parts, []byte(Omission))
}

// runeStart returns the start of the character at an index, which can be the length of text.
func runeStart[T []byte | string](text T, i int) int {
	for i > 0 && i < len(text) && !utf8.RuneStart(text[i]) {
		i--
	}
	return i
}

// IsTraceback reports whether an error contains a Python traceback, whose last line names the exception.
func IsTraceback(message []byte) bool { return bytes.Contains(message, []byte(tracebackStart)) }

// OmitMiddle shortens a text to at most limit bytes, of which a third is its end.
func OmitMiddle(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	end := text[runeStart(text, len(text)-limit/3):]
	return text[:runeStart(text, limit-len(end)-len(Omission))] + Omission + end
}
