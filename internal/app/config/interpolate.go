package config

import (
	"fmt"
	"strings"
)

// interpolate replaces ${NAME} and ${NAME:-default}; $${ stands for ${. It works
// on values after the file has been read, so that what is in the environment
// can never change the file's structure.
func interpolate(s string, lookup func(string) (string, bool)) (string, error) {
	var b strings.Builder
	for {
		i := strings.Index(s, "${")
		if i < 0 {
			b.WriteString(s)
			return b.String(), nil
		}
		if i > 0 && s[i-1] == '$' {
			b.WriteString(s[:i-1] + "${")
			s = s[i+2:]
			continue
		}
		end := strings.IndexByte(s[i:], '}')
		if end < 0 {
			return "", fmt.Errorf("${ is not closed; add }, or write $${ for a literal ${")
		}
		b.WriteString(s[:i])
		value, err := variable(s[i+2:i+end], lookup)
		if err != nil {
			return "", err
		}
		b.WriteString(value)
		s = s[i+end+1:]
	}
}

// maxVariableBytes limits what all ${NAME} together add to a file.
const maxVariableBytes = 4 << 20

// variableBytes returns what interpolation would add to a node, without building the result.
func (d *decoder) variableBytes(n *node) (total int) {
	_, _ = interpolate(n.text, func(name string) (string, bool) { // decoding reports any error
		value, _ := d.lookup(name)
		total += len(value)
		return "", true
	})
	for _, e := range n.entries {
		total += d.variableBytes(e.value)
	}
	for _, item := range n.items {
		total += d.variableBytes(item)
	}
	return total
}

// unsetError reports an environment variable that is not set.
type unsetError struct{ error }

func variable(s string, lookup func(string) (string, bool)) (string, error) {
	name, fallback, hasFallback := strings.Cut(s, ":-")
	if !isName(name) {
		return "", fmt.Errorf("${%s} is not a valid environment variable name; write $${ for a literal ${", s)
	}
	value, ok := lookup(name)
	switch {
	case hasFallback && value == "":
		return fallback, nil
	case !ok:
		return "", unsetError{fmt.Errorf("the environment variable %s is not set; set it, or write ${%s:-default}", name, name)}
	}
	return value, nil
}

func isName(s string) bool {
	for i, c := range []byte(s) {
		letter := c == '_' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		if !letter && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return s != ""
}
