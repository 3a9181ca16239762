package config

import (
	"bytes"
	_ "embed" // the template
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	texttemplate "text/template"

	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

//go:embed starter.yaml.tmpl
var starterTemplate string

// StarterIdlePoll ends the connection block of a source in the files that init and adopt write.
const StarterIdlePoll = `      # Fewer queries while idle. After a long silence, the first event can wait up to 1 s,
      # a task up to 2 s, and an operator's retry or bulk operation up to 10 s.
      idle_poll: 1s
`

// StarterOptions describe a first configuration.
type StarterOptions struct {
	File                string // where it will be written
	DB, To              string // as for Adhoc
	TaskURL             string // as for AddWorker; it or To is required
	Source, Destination string // names
	Schema              string // as for AdhocInSchema
}

// Variable is an environment variable that holds a secret left out of a file.
type Variable struct {
	Name    string `json:"name"`
	Purpose string `json:"purpose"`
	value   Secret
}

// Starter returns a valid, commented configuration and the variables that it refers to.
func Starter(o StarterOptions) ([]byte, []Variable, error) {
	c, err := AdhocInSchema(o.DB, o.Schema, o.To)
	if err != nil {
		return nil, nil, err
	}
	s := &starter{Source: &c.Sources[0], Destination: &Destination{Log: &LogSink{}}, HasEvents: o.To != "", variables: []Variable{}}
	if s.HasEvents {
		s.Destination = &c.Destinations[0]
	}
	if o.TaskURL != "" {
		if err := c.AddWorker(o.TaskURL, ""); err != nil {
			return nil, nil, err
		}
		s.Worker = &c.Workers[0]
		s.variable("WEBHOOK_SECRET", signingKeyPurpose, NewSecret("whsec_"+strings.Repeat("A", 32))) // only to check the file
	}
	if err := s.adapt(o); err != nil {
		return nil, nil, err
	}
	text, err := s.render("starter")
	if err != nil {
		return nil, nil, err
	}
	_, err = Parse(o.File, text, s.lookup)
	if invalid := (*Error)(nil); errors.As(err, &invalid) { // its line numbers refer to no file
		err = fmt.Errorf("%s: %s", invalid.Problems[0].Path, invalid.Problems[0].Message)
	}
	return text, s.variables, err
}

const signingKeyPurpose = "the signing key that the endpoint verifies: whsec_ followed by the output of openssl rand -base64 32"

// starter is the data of the template.
type starter struct {
	Source      *Source
	Destination *Destination
	HasEvents   bool
	Worker      *Worker // nil without tasks
	variables   []Variable
	others      []Variable // of the file's other destinations
}

// adapt turns the settings for one command into those for a file.
func (s *starter) adapt(o StarterOptions) (err error) {
	s.Source.Name, s.Destination.Name = o.Source, o.Destination
	if h := s.Destination.HTTP; h != nil {
		h.Allow = networksOf(literals(*s.Destination.To))
	}
	if lite := s.Source.SQLite; lite != nil {
		lite.Path, err = pathFrom(o.File, lite.Path)
	}
	if log := s.Destination.Log; log != nil && log.File != "" && err == nil {
		log.File, err = pathFrom(o.File, log.File)
	}
	return err
}

// pathFrom returns a path that means in file what path means in the working directory.
func pathFrom(file string, path Path) (Path, error) {
	if filepath.Dir(file) == "." {
		return path, nil
	}
	absolute, err := filepath.Abs(string(path))
	return Path(absolute), err
}

// networksOf returns the entries of http.allow for a loopback or private address in a URL.
func networksOf(target string) []string {
	u, err := url.Parse(target)
	if err != nil {
		return nil
	}
	if strings.EqualFold(u.Hostname(), "localhost") {
		return []string{"127.0.0.1/32", "::1/128"}
	}
	if ip, err := netip.ParseAddr(u.Hostname()); err == nil && (ip.IsLoopback() || ip.IsPrivate()) {
		return []string{netip.PrefixFrom(ip, ip.BitLen()).String()}
	}
	return nil
}

func (s *starter) render(name string) ([]byte, error) {
	t, err := texttemplate.New("starter").Funcs(texttemplate.FuncMap{
		"text": yamltext.Quote, "path": func(p Path) string { return yamltext.Quote(string(p)) }, "list": yamlList,
		"idlePoll": func() string { return StarterIdlePoll },
		"password": func(p Secret) string {
			return "{env: " + s.variable("OUTRIDER_BROKER_PASSWORD", "the destination's password", p) + "}"
		},
	}).Parse(`{{define "sink"}}` + s.Destination.Sink().traits().starter + "{{end}}" + starterTemplate)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = t.ExecuteTemplate(&text, name, s)
	return text.Bytes(), err
}

// DSN returns the value of the key dsn.
func (s *starter) DSN() string {
	var dsn Secret
	if s.Source.MySQL != nil {
		dsn = s.Source.MySQL.DSN
	} else {
		dsn = s.Source.Postgres.DSN
	}
	if text := dsn.Reveal(); RedactDSN(text) == text && len(dsnSecrets(text)) == 1 {
		return yamltext.Quote(text)
	}
	return "{env: " + s.variable("OUTRIDER_DB", "the database address, with its password", dsn) + "}"
}

// Target returns the value of the key to.
func (s *starter) Target() string {
	target := s.Destination.To.String()
	if !s.Destination.Sink().traits().targetIsURL {
		return yamltext.Quote(target)
	}
	return s.url("OUTRIDER_WEBHOOK_URL", "the webhook URL, whose path or query can be a secret", target)
}

// WorkerURL returns the value of the key url.
func (s *starter) WorkerURL() string {
	return s.url("OUTRIDER_TASK_URL", "the task URL, whose path or query can be a secret", s.Worker.URL.String())
}

func (s *starter) url(variable, purpose, url string) string {
	if redact.Webhook(url) == url {
		return yamltext.Quote(url)
	}
	return `"${` + s.variable(variable, purpose, NewSecret(url)) + `}"`
}

func (s *starter) variable(name, purpose string, value Secret) string {
	taken := func(v Variable) bool { return v.Name == name && v.value.Reveal() != value.Reveal() }
	for first, n := name, 2; slices.ContainsFunc(s.others, taken); n++ {
		name = fmt.Sprint(first, "_", n)
	}
	s.variables = append(s.variables, Variable{name, purpose, value})
	return name
}

func (s *starter) lookup(name string) (string, bool) {
	for _, v := range s.variables {
		if v.Name == name {
			return v.value.Reveal(), true
		}
	}
	return "", false
}

func yamlList(values []string) string {
	quoted := make([]string, len(values))
	for i, value := range values {
		quoted[i] = yamltext.Quote(value)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
