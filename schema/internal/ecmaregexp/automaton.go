package ecmaregexp

import (
	"regexp/syntax"
	"sync"
	"unicode/utf8"
)

// automaton is a pattern that needs no backtracking.
type automaton struct {
	source   string // in the syntax of package regexp
	program  *syntax.Prog
	anchored bool // it can match only at the start of the text
}

// simulation follows all paths through an automaton at once. A step visits one instruction at one position.
type simulation struct {
	// pending has the instructions to visit at the current position, and next those for the following one.
	pending, next []uint32
	// visited has the position at which each instruction was last visited. The positions of
	// all searches are numbered consecutively, so that a search need not clear it.
	visited  []uint64
	position uint64
}

var simulations = sync.Pool{New: func() any { return new(simulation) }}

// noChar is the character before and after a text.
const noChar = -1

func (a *automaton) search(text string, steps int) (matched bool, remaining int) {
	s := simulations.Get().(*simulation) //nolint:errcheck,forcetypeassert // New returns this type
	defer simulations.Put(s)
	if len(s.visited) < len(a.program.Inst) {
		s.visited = make([]uint64, len(a.program.Inst))
	}
	s.next = s.next[:0]
	for before := rune(noChar); ; {
		c, width := utf8.DecodeRuneInString(text)
		if width == 0 {
			c = noChar
		}
		if before == noChar || !a.anchored {
			s.next = append(s.next, uint32(a.program.Start))
		}
		if matched, steps = s.advance(a.program.Inst, before, c, steps); matched || steps < 0 || c == noChar || a.anchored && len(s.next) == 0 {
			return matched, steps
		}
		before, text = c, text[width:]
	}
}

// advance visits the instructions that are reachable between two characters, and consumes the second one.
func (s *simulation) advance(code []syntax.Inst, before, c rune, steps int) (matched bool, remaining int) {
	s.position++
	pending, next := s.next, s.pending[:0]
	for len(pending) > 0 && !matched {
		address := pending[len(pending)-1]
		if pending = pending[:len(pending)-1]; s.visited[address] == s.position {
			continue
		}
		s.visited[address] = s.position
		steps--
		switch i := &code[address]; i.Op {
		case syntax.InstMatch:
			matched = true
		case syntax.InstFail:
		case syntax.InstAlt, syntax.InstAltMatch:
			pending = append(pending, i.Out, i.Arg)
		case syntax.InstNop, syntax.InstCapture:
			pending = append(pending, i.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(i.Arg)&^syntax.EmptyOpContext(before, c) == 0 {
				pending = append(pending, i.Out)
			}
		default:
			if i.MatchRune(c) {
				next = append(next, i.Out)
			}
		}
	}
	s.pending, s.next = pending, next
	return matched, steps
}
