package tablecheck

import (
	"regexp"
	"slices"
	"strings"
)

// policyToken splits the output of pg_get_expr into string literals, quoted
// identifiers, words and single characters.
var policyToken = regexp.MustCompile(`(?s)'(?:[^']|'')*'|"(?:[^"]|"")*"|\w+|.`)

// forEveryRow returns a condition that refers to no row and is true only if the
// policy expression is true for every row. It replaces each operand of AND and OR
// that mentions one of rowNames (the table and its columns, as quote_ident writes
// them) with false.
//
// expr must come from pg_get_expr, which puts every AND and OR in parentheses.
func forEveryRow(expr string, rowNames []string) string {
	tokens := policyToken.FindAllString(strings.TrimSpace(expr), -1)
	if !slices.ContainsFunc(tokens, func(token string) bool { return slices.Contains(rowNames, token) }) {
		return "(" + expr + ")"
	}
	operator, operands := splitBoolean(tokens)
	if operator == "" {
		return "false"
	}
	for i, operand := range operands {
		operands[i] = forEveryRow(operand, rowNames)
	}
	return "(" + strings.Join(operands, " "+operator+" ") + ")"
}

// splitBoolean splits "(a OR b ...)" or "(a AND b ...)". For any other
// expression, operator is empty.
func splitBoolean(tokens []string) (operator string, operands []string) {
	depth, start, last := 0, 1, len(tokens)-1
	for i, token := range tokens[:last] {
		switch {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case depth == 1 && (token == "AND" || token == "OR"):
			operands = append(operands, strings.Join(tokens[start:i], ""))
			operator, start = token, i+1
		}
		if depth == 0 {
			return "", nil
		}
	}
	if operator == "" {
		return "", nil
	}
	return operator, append(operands, strings.Join(tokens[start:last], ""))
}
