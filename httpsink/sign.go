package httpsink

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// signer makes one signature, as it stands in webhook-signature.
type signer func(signed []byte) string

// newSigner takes a secret as Standard Webhooks writes it.
func newSigner(secret string) (signer, error) {
	kind, text, ok := strings.Cut(secret, "_")
	key, err := base64.StdEncoding.DecodeString(text)
	if !ok || err != nil {
		return nil, errors.New("expected whsec_ or whsk_ followed by base64")
	}
	switch {
	case kind == "whsec" && len(key) >= 24 && len(key) <= 64:
		hashes := &sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}
		return func(signed []byte) string {
			h := hashes.Get().(hash.Hash) //nolint:errcheck // New determines the type
			defer hashes.Put(h)
			h.Reset()
			h.Write(signed)
			return "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil))
		}, nil
	case kind == "whsec":
		return nil, fmt.Errorf("the secret has %d bytes; expected 24 to 64", len(key))
	case kind == "whsk" && (len(key) == ed25519.SeedSize || len(key) == ed25519.PrivateKeySize):
		private := ed25519.PrivateKey(key)
		if len(key) == ed25519.SeedSize {
			private = ed25519.NewKeyFromSeed(key)
		}
		return func(signed []byte) string {
			return "v1a," + base64.StdEncoding.EncodeToString(ed25519.Sign(private, signed))
		}, nil
	case kind == "whsk":
		return nil, fmt.Errorf("the key has %d bytes; expected %d (private key) or %d (seed)", len(key), ed25519.PrivateKeySize, ed25519.SeedSize)
	}
	return nil, errors.New("expected whsec_ or whsk_ followed by base64")
}

// sign gives the value of webhook-signature.
func sign(signers []signer, id, timestamp string, body []byte) string {
	return signAll(signers, append([]byte(id+"."+timestamp+"."), body...))
}

// signTask returns the value of Outrider-Signature. It also covers the headers that an endpoint
// uses for dispatch. Header values cannot contain line breaks, so the encoding is unambiguous.
func signTask(signers []signer, h http.Header, body []byte) string {
	names := [...]string{"webhook-id", "webhook-timestamp", "outrider-type", "outrider-aggregate-id", "outrider-aggregate-id-encoded"}
	var lines [len(names)]string
	for spelling, values := range h {
		if i := slices.IndexFunc(names[:], func(name string) bool { return sameHeader(spelling, name) }); i >= 0 {
			lines[i] += values[0]
		}
	}
	return signAll(signers, append([]byte("outrider-task\n"+strings.Join(lines[:], "\n")+"\n"), body...))
}

// sameHeader compares names, which are ASCII.
func sameHeader(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

func signAll(signers []signer, signed []byte) string {
	out := make([]string, len(signers))
	for i, s := range signers {
		out[i] = s(signed)
	}
	return strings.Join(out, " ")
}
