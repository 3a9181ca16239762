package tlsfiles

import (
	"os"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestPartialReplacementKeepsThePreviousCertificate(t *testing.T) {
	a := testtls.NewAuthority(t)
	cert, key := a.Issue("old")
	l, err := Load(&sink.TLS{CertFile: cert, KeyFile: key})
	if err != nil {
		t.Fatal(err)
	}
	newCert, newKey := a.Issue("new")
	for _, step := range []struct{ from, to, want string }{{newCert, cert, "old"}, {newKey, key, "new"}} {
		if err := os.Rename(step.from, step.to); err != nil {
			t.Fatal(err)
		}
		if got := l.Current().Certificates[0].Leaf.Subject.CommonName; got != step.want {
			t.Errorf("certificate %q, want %q", got, step.want)
		}
	}
}
