package testtls

import (
	"os"

	"github.com/outrider-dev/outrider/sink"
)

// Outdated returns client files from another authority. renew overwrites them with valid ones.
func (a *Authority) Outdated() (files *sink.TLS, renew func()) {
	a.t.Helper()
	previous := NewAuthority(a.t)
	files = &sink.TLS{CAFile: previous.File}
	files.CertFile, files.KeyFile = previous.Issue("client")
	return files, func() {
		cert, key := a.Issue("client")
		for to, from := range map[string]string{files.CAFile: a.File, files.CertFile: cert, files.KeyFile: key} {
			data, err := os.ReadFile(from)
			if err == nil {
				err = os.WriteFile(to, data, 0o600)
			}
			if err != nil {
				a.t.Fatal(err)
			}
		}
	}
}
