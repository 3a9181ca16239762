package connector

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// templateDirectives match the lines of a Helm template that have no key of their own. As one
// pattern, they would search for the end of an unclosed comment again on each line.
var templateDirectives = []*regexp.Regexp{
	regexp.MustCompile(`(?m)^[ \t]*\{\{-?\s*/\*(?s:.*?)\*/\s*-?}}[ \t]*$`),
	regexp.MustCompile(`(?m)^[ \t]*\{\{[^\n]*}}[ \t]*$`),
}

func (f *File) readYAML(text string) error {
	for _, form := range templateDirectives {
		text = form.ReplaceAllStringFunc(text, func(directive string) string {
			f.conditional = true
			return strings.Repeat("\n", strings.Count(directive, "\n"))
		})
	}
	text = templateExpression.ReplaceAllStringFunc(text, templateValue)
	// The parser stops at an empty document, so it gets one document at a time.
	line := 0
	for _, part := range documentSeparator.Split(text, -1) {
		document, problem := f.yaml.Decode(part)
		if problem != nil {
			return fmt.Errorf("%s near line %d", problem.Message, line+problem.Line)
		}
		if err := f.visit(document, ""); err != nil {
			return err
		}
		line += strings.Count(part, "\n")
	}
	return nil
}

var documentSeparator = regexp.MustCompile(`(?m)^---[ \t]*(?:#.*)?$`)

// visit finds connectors and workers anywhere in a decoded JSON or YAML value. name is that of
// the closest enclosing object that has one.
func (f *File) visit(node any, name string) error {
	var children []any
	switch node := node.(type) {
	case string: // a file in a ConfigMap
		if strings.Contains(node, "connector.class") && strings.Contains(node, eventRouter) {
			return f.read(strings.TrimSpace(node))
		}
	case []any:
		children = node
	case map[string]any:
		name = cmp.Or(scalar(node["name"]), scalar(member(node, "metadata")["name"]), name)
		if found, err := f.object(node, name); found {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(node)) {
			children = append(children, node[key])
		}
	}
	for _, child := range children {
		if err := f.visit(child, name); err != nil {
			return err
		}
	}
	return nil
}

// object reads a connector or worker, and reports whether the node is one.
func (f *File) object(node map[string]any, name string) (found bool, err error) {
	p, spec := Properties{"name": name}, member(node, "spec")
	switch kind := scalar(node["kind"]); {
	case kind == "KafkaConnector" || kind == "Connector" && spec["class"] != nil: // Strimzi, Confluent for Kubernetes
		err = errors.Join(flatten(p, "", member(spec, "config")), flatten(p, "", member(spec, "configs")))
		p["connector.class"] = cmp.Or(scalar(spec["class"]), p["connector.class"])
	case kind == "KafkaConnect":
		p = strimziWorker(spec)
		err = flatten(p, "", member(spec, "config"))
	case member(node, "debezium")["source"] != nil:
		err = flatten(p, "debezium.", member(node, "debezium"))
	case node["connector.class"] != nil || node["bootstrap.servers"] != nil || node["debezium.source.connector.class"] != nil:
		err = flatten(p, "", node)
	default:
		return false, nil
	}
	f.add(p)
	return true, err
}

// flatten joins the keys of nested objects with dots, and the items of a list with commas.
func flatten(p Properties, prefix string, node map[string]any) error {
	for key, value := range node {
		if len(prefix)+len(key) > maxNameBytes {
			return errLongName
		}
		switch value := value.(type) {
		case nil:
		case map[string]any:
			if err := flatten(p, prefix+key+".", value); err != nil {
				return err
			}
		case []any:
			items := make([]string, len(value))
			for i, item := range value {
				items[i] = scalar(item)
			}
			p[prefix+key] = strings.Join(items, ",")
		default:
			p[prefix+key] = scalar(value)
		}
	}
	return nil
}

// strimziWorker returns the properties that Strimzi derives from a KafkaConnect resource.
func strimziWorker(spec map[string]any) Properties {
	p := Properties{"bootstrap.servers": scalar(spec["bootstrapServers"]), "key.converter": jsonConverter, "value.converter": jsonConverter}
	protocol := "PLAINTEXT"
	if _, encrypted := spec["tls"]; encrypted {
		protocol = "SSL"
	}
	if member(spec, "tls")["trustedCertificates"] != nil {
		p["producer.ssl.truststore.certificates"] = "spec.tls"
	}
	switch login := scalar(member(spec, "authentication")["type"]); login {
	case "":
	case "tls":
		p["producer.ssl.keystore.key"] = "spec.authentication"
	default:
		protocol, p["producer.sasl.mechanism"] = "SASL_"+protocol, login
	}
	p["producer.security.protocol"] = protocol
	return p
}

func member(node map[string]any, key string) map[string]any {
	object, _ := node[key].(map[string]any)
	return object
}

// scalar returns the text of a string, number or boolean, and otherwise "".
func scalar(node any) string {
	switch node.(type) {
	case nil, map[string]any, []any:
		return ""
	}
	return fmt.Sprint(node)
}
