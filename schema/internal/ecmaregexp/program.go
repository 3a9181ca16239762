package ecmaregexp

import "slices"

type opcode uint8

const (
	opSucceed   opcode = iota
	opSet              // consume one character of the set
	opSpan             // consume from min to max characters of the set, as many as possible
	opStart            // ^
	opEnd              // $
	opBoundary         // \b or \B
	opFork             // continue, or else go to target
	opJump             // go to target
	opLook             // run the next instructions up to their opSucceed, and go to target
	opSave             // store the position in the register
	opReference        // consume the text between the register and the next one
	opLoopInit         // set the count in the register to zero
	opLoop             // choose between another iteration and target
	opLoopBody         // store the position in the register after the count, and reset the captures
	opLoopEnd          // count the iteration, and go to target
)

type instruction struct {
	*node
	op       opcode
	backward bool // within a lookbehind
	register int
	target   int
}

// program is a pattern in the form that a matcher runs. Its first registers hold the start and
// the end of each group, if the pattern has backreferences.
type program struct {
	code      []instruction
	registers int
	captures  bool
}

func assemble(t *tree) *program {
	p := &program{captures: len(t.references) > 0}
	if p.captures {
		p.registers = 2 * t.groups
	}
	p.add(t.root, false)
	p.emit(instruction{op: opSucceed})
	return p
}

// emit returns the address of the instruction.
func (p *program) emit(i instruction) int {
	p.code = append(p.code, i)
	return len(p.code) - 1
}

// land makes the next instruction the target of an earlier one.
func (p *program) land(address int) { p.code[address].target = len(p.code) }

var simpleOpcodes = map[nodeKind]opcode{nodeSet: opSet, nodeStart: opStart, nodeEnd: opEnd, nodeBoundary: opBoundary}

func (p *program) add(n *node, backward bool) {
	switch n.kind {
	case nodeSequence:
		children := slices.All(n.children)
		if backward {
			children = slices.Backward(n.children)
		}
		for _, child := range children {
			p.add(child, backward)
		}
	case nodeAlternatives:
		p.addAlternatives(n.children, backward)
	case nodeRepeat:
		p.addRepeat(n, backward)
	case nodeGroup:
		p.addGroup(n, backward)
	case nodeLook:
		look := p.emit(instruction{node: n, op: opLook})
		p.add(n.children[0], n.behind)
		p.emit(instruction{op: opSucceed})
		p.land(look)
	case nodeReference:
		for _, group := range n.targets { // a group without a capture matches the empty string
			p.emit(instruction{node: n, op: opReference, backward: backward, register: 2 * group})
		}
	default:
		p.emit(instruction{node: n, op: simpleOpcodes[n.kind], backward: backward})
	}
}

func (p *program) addAlternatives(branches []*node, backward bool) {
	var exits []int
	for _, branch := range branches[:len(branches)-1] {
		fork := p.emit(instruction{op: opFork})
		p.add(branch, backward)
		exits = append(exits, p.emit(instruction{op: opJump}))
		p.land(fork)
	}
	p.add(branches[len(branches)-1], backward)
	for _, exit := range exits {
		p.land(exit)
	}
}

func (p *program) addGroup(n *node, backward bool) {
	if !p.captures {
		p.add(n.children[0], backward)
		return
	}
	first, second := 2*n.group, 2*n.group+1
	if backward {
		first, second = second, first
	}
	p.emit(instruction{op: opSave, register: first})
	p.add(n.children[0], backward)
	p.emit(instruction{op: opSave, register: second})
}

func (p *program) addRepeat(n *node, backward bool) {
	body := n.children[0]
	if body.kind == nodeSet && !n.lazy {
		p.emit(instruction{node: &node{set: body.set, min: n.min, max: n.max}, op: opSpan, backward: backward})
		return
	}
	count := p.registers
	p.registers += 2
	p.emit(instruction{op: opLoopInit, register: count})
	loop := p.emit(instruction{node: n, op: opLoop, register: count})
	p.emit(instruction{node: n, op: opLoopBody, register: count})
	p.add(body, backward)
	p.emit(instruction{node: n, op: opLoopEnd, register: count, target: loop})
	p.land(loop)
}
