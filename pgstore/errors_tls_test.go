package pgstore

import (
	"crypto/x509"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestUntrustedCertificateHasItsOwnHint(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("%w; %w", io.EOF, x509.UnknownAuthorityError{}) // as after two addresses
	if hint := outrider.Hint(Explain(err)); !strings.Contains(hint, "sslrootcert") {
		t.Errorf("got the hint %q", hint)
	}
}
