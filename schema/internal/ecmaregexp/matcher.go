package ecmaregexp

import (
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxFrames limits the stack of a match to 48 MiB.
	maxFrames = 4 << 20
	// bytesPerStep is how much text a backreference compares in one step.
	bytesPerStep = 32
	unset        = -1
)

// frame is an entry of the backtracking stack.
//
// If address is negative, it restores the register ^address to value. Otherwise it resumes at address,
// with value as the position. After an opSpan, it resumes at every position from value back to bound.
type frame struct{ address, value, bound int32 }

// matcher is the state of one search. It follows "Pattern Semantics" in ECMA-262.
type matcher struct {
	*program
	text   string
	steps  int
	values []int32 // of the registers
	stack  []frame
}

func (p *program) search(text string, steps int) (matched bool, remaining int) {
	if len(text) >= math.MaxInt32 {
		return false, -1
	}
	m := matcher{program: p, text: text, steps: steps - p.registers, values: slices.Repeat([]int32{unset}, p.registers), stack: make([]frame, 0, 16)}
	for start := range text {
		if matched = m.run(0, start); matched || m.steps < 0 || p.code[0].op == opStart {
			return matched, m.steps
		}
	}
	matched = m.run(0, len(text))
	return matched, m.steps
}

// run executes from an address up to an opSucceed. On failure, it restores the stack and the registers.
func (m *matcher) run(address, pos int) bool {
	base := len(m.stack)
	for m.steps--; m.steps >= 0; m.steps-- {
		if m.code[address].op == opSucceed {
			return true
		}
		var ok bool
		if address, pos, ok = m.execute(address, pos); ok {
			continue
		}
		if address, pos, ok = m.backtrack(base); !ok {
			break
		}
	}
	return false
}

// execute runs one instruction, and returns the next address and position.
func (m *matcher) execute(address, pos int) (_, _ int, ok bool) {
	i, next := &m.code[address], address+1
	switch ok = true; i.op {
	case opSet:
		pos, ok = m.consume(i, pos)
	case opSpan:
		pos, ok = m.span(i, next, pos)
	case opStart:
		ok = pos == 0
	case opEnd:
		ok = pos == len(m.text)
	case opBoundary:
		ok = m.isWord(pos-1) != m.isWord(pos) != i.negate
	case opFork:
		m.push(i.target, pos, pos)
	case opJump:
		next = i.target
	case opLook:
		next, ok = i.target, m.look(i, next, pos)
	case opSave:
		m.store(i.register, pos)
	case opReference:
		pos, ok = m.reference(i, pos)
	case opLoopInit:
		m.store(i.register, 0)
	case opLoop:
		next = m.loop(i, next, pos)
	case opLoopBody:
		m.store(i.register+1, pos)
		for register := 2 * i.group; m.captures && register < 2*i.endGroup; register++ {
			m.steps--
			m.store(register, unset)
		}
	case opLoopEnd:
		count := int(m.values[i.register])
		next, ok = i.target, count < i.min || pos != int(m.values[i.register+1]) // an optional iteration must not be empty
		m.store(i.register, count+1)
	}
	return next, pos, ok
}

func (m *matcher) push(address, value, bound int) {
	if len(m.stack) == maxFrames {
		m.steps = -1
		return
	}
	m.stack = append(m.stack, frame{int32(address), int32(value), int32(bound)})
}

func (m *matcher) store(register, value int) {
	if old := int(m.values[register]); old != value {
		m.push(^register, old, 0)
		m.values[register] = int32(value)
	}
}

// backtrack returns the most recent choice above base.
func (m *matcher) backtrack(base int) (address, pos int, ok bool) {
	for top := len(m.stack) - 1; top >= base; top-- {
		f := m.stack[top]
		switch {
		case f.address < 0:
			m.values[^f.address], m.stack = f.value, m.stack[:top]
			continue
		case f.value == f.bound:
			m.stack = m.stack[:top]
		default:
			_, width := m.read(int(f.value), f.value > f.bound)
			m.stack[top].value += int32(width)
		}
		return int(f.address), int(f.value), true
	}
	return 0, 0, false
}

// read returns the character after or before pos, and the signed distance across it, which is 0 at the end.
func (m *matcher) read(pos int, backward bool) (c rune, width int) {
	if backward {
		c, width = utf8.DecodeLastRuneInString(m.text[:pos])
		return c, -width
	}
	return utf8.DecodeRuneInString(m.text[pos:])
}

func (m *matcher) consume(i *instruction, pos int) (_ int, ok bool) {
	c, width := m.read(pos, i.backward)
	return pos + width, width != 0 && i.set.has(c)
}

// span needs one frame for all of its shorter matches.
func (m *matcher) span(i *instruction, next, pos int) (_ int, ok bool) {
	count, shortest, previous := 0, pos, pos
	for ; count < i.max; count++ {
		after, ok := m.consume(i, pos)
		if !ok {
			break
		}
		if previous, pos = pos, after; count < i.min {
			shortest = pos
		}
	}
	if m.steps -= count; count > i.min {
		m.push(next, previous, shortest)
	}
	return pos, count >= i.min
}

func (m *matcher) isWord(pos int) bool {
	return pos >= 0 && pos < len(m.text) && word.has(rune(m.text[pos]))
}

// look discards the choices within a lookaround, but keeps the frames that restore its captures.
func (m *matcher) look(i *instruction, body, pos int) bool {
	base := len(m.stack)
	matched := m.run(body, pos)
	m.steps -= len(m.stack) - base
	kept := slices.DeleteFunc(m.stack[base:], func(f frame) bool { return f.address >= 0 })
	m.stack = m.stack[:base+len(kept)]
	return matched != i.negate
}

func (m *matcher) reference(i *instruction, pos int) (_ int, ok bool) {
	start, end := m.values[i.register], m.values[i.register+1]
	if start == unset || end == unset {
		return pos, true
	}
	captured := m.text[start:end]
	if i.ignoreCase {
		return m.referenceInAnyCase(captured, pos, i.backward)
	}
	m.steps -= len(captured) / bytesPerStep
	if i.backward {
		return pos - len(captured), strings.HasSuffix(m.text[:pos], captured)
	}
	return pos + len(captured), strings.HasPrefix(m.text[pos:], captured)
}

// referenceInAnyCase counts characters, because the cases of one can differ in length.
func (m *matcher) referenceInAnyCase(captured string, pos int, backward bool) (_ int, ok bool) {
	end := pos
	for range captured {
		_, width := m.read(end, backward)
		end += width
	}
	m.steps -= len(captured)
	return end, strings.EqualFold(captured, m.text[min(pos, end):max(pos, end)])
}

// loop returns the preferred address, and records the other one as a choice.
func (m *matcher) loop(i *instruction, body, pos int) int {
	switch count := int(m.values[i.register]); {
	case count < i.min:
	case count == i.max:
		return i.target
	case i.lazy:
		m.push(body, pos, pos)
		return i.target
	default:
		m.push(i.target, pos, pos)
	}
	return body
}
