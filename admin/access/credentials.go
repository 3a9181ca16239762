package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"golang.org/x/crypto/bcrypt"
)

// Limits of a password, in bytes. The maximum is that of bcrypt.
const (
	minPassword = 8
	maxPassword = 72
)

// NewToken returns a random token with at least 128 bits of entropy.
func NewToken() string { return "outrider_" + rand.Text() }

// HashToken returns the value of Credential.Hash for a token from NewToken.
func HashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return "sha256:" + hex.EncodeToString(sum[:])
}

// HashPassword returns the value of Credential.Hash for a password of 8 to 72 bytes.
func HashPassword(password string) (string, error) {
	if len(password) < minPassword || len(password) > maxPassword {
		return "", fmt.Errorf("a password must have %d to %d bytes", minPassword, maxPassword)
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	return string(hash), err
}
