package connector

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

// A placeholder stands for a value that the file does not contain. Those of shells and
// templates are rewritten as ${NAME}, which is also the form of a configuration provider.
var (
	placeholder        = regexp.MustCompile(`\$\{[^}]+}`)
	withDefault        = regexp.MustCompile(`\$\{\w+:[-=]([^${}]*)}`)
	otherPlaceholder   = regexp.MustCompile(`\$[A-Z_][A-Z0-9_]+\b|\B\$[a-z_][a-z0-9_]+\b|\$\([A-Z_][A-Z0-9_]+\)|__[A-Z][A-Z0-9_]+__|^<[\w -]+>$`)
	escapedDollar      = regexp.MustCompile(`[$\\]+\$\{`)
	templateExpression = regexp.MustCompile(`\{\{.*?}}`)
	templateLiteral    = regexp.MustCompile("^(?:printf? )?(?:\"([^\"]*)\"|`([^`]*)`)(?: *\\| *quote)?$")
	templateDefault    = regexp.MustCompile(`\bdefault[ (]+(?:["']([^"']*)["']|(\w+))`)
	templateField      = regexp.MustCompile(`\.(?:Values\.)?([\w.]+)`)
	notInName          = regexp.MustCompile(`[^A-Z0-9]+`)
)

// normalize also removes the escapes that protect ${routedByValue} from Compose, Terraform and Quarkus.
func normalize(value string) string {
	value = templateExpression.ReplaceAllStringFunc(value, templateValue)
	value = otherPlaceholder.ReplaceAllStringFunc(value, func(name string) string { return "${" + variableName(name) + "}" })
	return escapedDollar.ReplaceAllLiteralString(value, "${")
}

// templateValue converts an expression of a Helm or Jinja template to its constant or to a placeholder.
func templateValue(expression string) string {
	expression = strings.Trim(expression[2:len(expression)-2], "- ")
	if literal := templateLiteral.FindStringSubmatch(expression); literal != nil {
		return literal[1] + literal[2]
	}
	name, _, _ := strings.Cut(expression, "|")
	if field := templateField.FindStringSubmatch(expression); field != nil {
		name = field[1]
	}
	if fallback := templateDefault.FindStringSubmatch(expression); fallback != nil {
		return "${" + variableName(name) + ":-" + fallback[1] + fallback[2] + "}"
	}
	return "${" + variableName(name) + "}"
}

// variableName derives the name of an environment variable. For a provider reference, it uses the key.
func variableName(reference string) string {
	reference, _, _ = strings.Cut(reference, ":?")
	name := strings.Trim(notInName.ReplaceAllString(strings.ToUpper(reference[strings.LastIndexByte(reference, ':')+1:]), "_"), "_")
	if name == "" || name[0] <= '9' {
		name = "VALUE_" + name
	}
	return name
}

// These private-use characters enclose the name of a variable that the configuration reads when it is loaded.
const variableStart, variableEnd = "\uE000", "\uE001"

// markVariables replaces placeholders with their defaults or with variables, without recording the variables.
func markVariables(text string) string {
	return placeholder.ReplaceAllStringFunc(withDefault.ReplaceAllString(text, "$1"), func(reference string) string {
		return variableStart + variableName(reference) + variableEnd
	})
}

func isDeferred(text string) bool { return strings.Contains(text, variableStart) }

// showVariables writes the variables of a message or of quoted text as ${NAME}.
var showVariables = strings.NewReplacer(variableStart, "${", variableEnd, "}", `\ue000`, "${", `\ue001`, "}")

var expandVariables = strings.NewReplacer(variableStart, "${", variableEnd, "}")

// quote returns a value in which only the marked variables are expanded when the file is loaded.
func quote(text string) string { return strconv.Quote(expandVariables.Replace(yamltext.Escape(text))) }
