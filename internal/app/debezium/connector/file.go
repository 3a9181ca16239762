package connector

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// Properties are the settings of a connector or a Kafka Connect worker.
type Properties map[string]string

// File is what Parse found in a file.
type File struct {
	// Connectors has the settings of each connector. Those of Debezium Server keep their prefix.
	Connectors []Properties
	// Worker holds the brokers and the default converters. It is nil if the file has none.
	Worker Properties
	// Version is that of a Debezium image or plug-in that the file names, or 0.
	Version Version

	// conditional is set if template directives, such as Helm's if, were skipped.
	conditional bool
	yaml        config.ForeignYAML
	// depth counts the files that are being read, such as a ConfigMap and a script in it.
	depth int
}

var (
	jsonStart   = regexp.MustCompile(`^(?:\s|//.*|#.*|/\*(?s:.*?)\*/)*(?:\[|\{(?:[^{]|$))`)
	yamlMarker  = regexp.MustCompile(`(?m)^\s*(?:- )?(?:kind:\s*["']?(?:Kafka)?Connect|kind:\s*["']?ConfigMap|(?:config|debezium):\s*$)`)
	jsonMarker  = regexp.MustCompile(`"connector\.class\\?"\s*:`)
	pairsMarker = regexp.MustCompile(`["']connector\.class["']\s*=`)
	// quotedPair is an option in ksqlDB's CREATE CONNECTOR or in a Terraform map.
	quotedPair = regexp.MustCompile(`["']([\w.$-]+)["']\s*=\s*(?:'((?:[^']|'')*)'|("(?:[^"\\]|\\.)*")|([^\s,]+))`)

	unescapeQuotes = strings.NewReplacer(`\\`, `\`, `\"`, `"`)
)

// Parse reads Java properties, the JSON of Kafka Connect's REST API, Kubernetes resources, or a script
// that contains such JSON. Errors do not quote the input, which may have passwords.
func Parse(data []byte) (*File, error) {
	text := strings.TrimSpace(string(data))
	f := &File{Version: versionIn(text)}
	if err := f.read(text); err != nil {
		return f, err
	}
	if len(f.Connectors) > maxConnectors {
		return f, fmt.Errorf("the file has more than %d connectors", maxConnectors)
	}
	return f, nil
}

func (f *File) read(text string) error {
	if f.depth == maxFileDepth {
		return fmt.Errorf("files are embedded in each other more than %d levels deep", maxFileDepth)
	}
	f.depth++
	defer func() { f.depth-- }()
	switch {
	case jsonStart.MatchString(text):
		return f.readJSON(text)
	case yamlMarker.MatchString(text):
		err := f.readYAML(text)
		if len(f.Connectors) > 0 || !jsonMarker.MatchString(text) {
			return err
		}
		return f.readScript(text)
	case jsonMarker.MatchString(text):
		return f.readScript(text)
	case pairsMarker.MatchString(text):
		f.readPairs(text)
		return nil
	}
	return f.readProperties(text)
}

func (f *File) readProperties(text string) error {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.ValidString(text) {
		loader.Encoding = properties.ISO_8859_1
	}
	parsed, err := loader.LoadBytes([]byte(text))
	if err != nil {
		return err
	}
	f.add(parsed.Map())
	return nil
}

// readPairs starts another connector whenever a name repeats.
func (f *File) readPairs(text string) {
	p := Properties{}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "--") || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "//") {
			continue
		}
		for _, pair := range quotedPair.FindAllStringSubmatch(line, -1) {
			if _, repeated := p[pair[1]]; repeated {
				f.add(p)
				p = Properties{}
			}
			switch expression := pair[4]; {
			case pair[3] != "":
				p[pair[1]] = unescapeQuotes.Replace(pair[3][1 : len(pair[3])-1])
			case strings.Contains(expression, "."): // such as var.host
				p[pair[1]] = "${" + variableName(expression) + "}"
			default:
				p[pair[1]] = expression + strings.ReplaceAll(pair[2], "''", "'")
			}
		}
	}
	f.add(p)
}

// add records the settings of a connector or a worker, and ignores others.
func (f *File) add(p Properties) {
	for name, value := range p {
		p[name] = strings.TrimSpace(value)
	}
	switch {
	case p["connector.class"] != "" || p.isServer():
		f.Connectors = append(f.Connectors, p)
	case f.Worker == nil && p["bootstrap.servers"]+p["key.converter"]+p["value.converter"] != "":
		f.Worker = p
	}
}

func (p Properties) hasRouter() bool {
	for _, value := range p {
		if value == eventRouter {
			return true
		}
	}
	return false
}

// connector returns the named connector, or else the first that has an event router.
func (f *File) connector(name string, r *report) (Properties, error) {
	if len(f.Connectors) == 0 {
		return nil, errors.New("connector.class is missing; expected the JSON or properties of a Kafka Connect connector, " +
			"a Strimzi KafkaConnector, or the properties of Debezium Server")
	}
	if f.conditional {
		r.warn("template directives such as if and include were skipped, so options can be missing or surplus; import the output of helm template instead")
	}
	var names, outboxes []string
	for i, p := range f.Connectors {
		if p["name"] == "" || slices.Contains(names, p["name"]) {
			p["name"] = fmt.Sprint(p["name"], "#", i+1)
		}
		if names = append(names, p["name"]); p.hasRouter() {
			outboxes = append(outboxes, p["name"])
		}
	}
	if name == "" && len(outboxes) > 1 {
		r.warn("the file has several outbox connectors, and only %q was imported; import each of %q with --connector NAME", outboxes[0], outboxes[1:])
	}
	i := slices.Index(names, cmp.Or(name, cmp.Or(outboxes...), names[0]))
	if i < 0 {
		return nil, fmt.Errorf("the file has no connector %q; it has %q", name, names)
	}
	return f.Connectors[i], nil
}

// nameConnector adds to an error which of several connectors it concerns.
func (f *File) nameConnector(chosen Properties, err error) error {
	if err == nil || len(f.Connectors) == 1 {
		return err
	}
	var others []string
	for _, p := range f.Connectors {
		if p["name"] != chosen["name"] {
			others = append(others, p["name"])
		}
	}
	return fmt.Errorf("connector %q: %w; the file also has %q, which --connector NAME selects", chosen["name"], err, others)
}
