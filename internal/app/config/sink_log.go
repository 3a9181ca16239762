package config

// LogSink configures output of one JSON line per event.
type LogSink struct {
	// File to append to.
	File Path `yaml:"file" means:"standard output"`
}

func (c *LogSink) traits() sinkTraits {
	return sinkTraits{
		schemes: []string{"log"}, urlForm: "log: (standard output) or log:FILE",
		starter: `# One JSON line per event, in a file or on standard output.
    log: {{if .File}}{file: {{path .File}}}{{else}}{}{{end}}`,
		optionalTarget: true,
		checkFiles: func(h hostChecker, path string) {
			if c.File != "" {
				h.writable(path+".file", string(c.File))
			}
		},
	}
}

func (*LogSink) check(*checker, string, *Destination) {}

func (c *LogSink) applyURL(u sinkURL) error {
	c.File = Path(u.rest)
	return nil
}

func (c *LogSink) address(string) string { return "log:" + string(c.File) }
