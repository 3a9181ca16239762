package private

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const consoleFilePrefix = "console."

// Console describes a console that has no configured credentials. It is the content of a file.
type Console struct {
	Endpoint
	// URL is the console's own address, which browsers use.
	URL string `json:"url"`
	// SignInToken is the credential for that address. Commands do not send it.
	SignInToken string `json:"sign_in_token"`

	file string
}

// Link returns an address that signs in. A browser does not send its fragment, so no access log has the token.
func (c Console) Link() string { return c.URL + "/#token=" + c.SignInToken }

// consoleParents returns the places for the files, in order of preference. The cache directory
// is first, because a service manager can give a process a temporary directory of its own.
func consoleParents() []string {
	if cache, err := os.UserCacheDir(); err == nil {
		return []string{cache, os.TempDir()}
	}
	return []string{os.TempDir()}
}

// Publish writes the console's file. The caller must then call Maintain.
func (c *Console) Publish() (failures error) {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	for _, parent := range consoleParents() {
		dir, err := Directory(parent)
		if err == nil {
			c.file = filepath.Join(dir, fmt.Sprintf("%s%d-%d.json", consoleFilePrefix, time.Now().UnixNano(), os.Getpid()))
			if err = os.WriteFile(c.file, text, 0o600); err == nil {
				return nil
			}
			_ = os.Remove(c.file) // a full disk leaves an empty file
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// Maintain removes the files of processes that were killed, and keeps the console's own file until ctx ends.
func (c *Console) Maintain(ctx context.Context) {
	for _, other := range readConsoles() {
		if other.file != c.file && other.Host == c.Host && other.Ended(ctx) { // hosts and containers can share the directory
			_ = os.Remove(other.file) // another process can remove it first
		}
	}
	for ctxtime.Sleep(ctx, time.Hour) { // the system deletes temporary files that are not accessed
		_ = os.Chtimes(c.file, time.Now(), time.Time{})
	}
	_ = os.Remove(c.file) // the next process removes a file that remains
}

// readConsoles returns the newest file of a directory first. It ignores a directory that another user could write.
func readConsoles() (all []Console) {
	for _, parent := range consoleParents() {
		dir := directoryIn(parent)
		if checkDirectory(dir) != nil {
			continue
		}
		entries, _ := os.ReadDir(dir) // without them, the request has no credential, and its error has the advice
		for _, entry := range slices.Backward(entries) {
			c := Console{file: filepath.Join(dir, entry.Name())}
			if !strings.HasPrefix(entry.Name(), consoleFilePrefix) {
				continue
			}
			if text, err := os.ReadFile(c.file); err == nil && json.Unmarshal(text, &c) == nil {
				all = append(all, c)
			}
		}
	}
	return all
}

// Consoles returns the running consoles of this user. During a reload, it returns only the newer of two with one address.
func Consoles(ctx context.Context) (running []Console) {
	for _, c := range readConsoles() {
		if !slices.ContainsFunc(running, func(newer Console) bool { return newer.URL == c.URL }) && c.Ready(ctx) {
			running = append(running, c)
		}
	}
	return running
}
