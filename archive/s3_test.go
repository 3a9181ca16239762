package archive

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// serveBucket returns a bucket with a policy, and the settings to use it.
func serveBucket(t *testing.T, policy func(*http.Request) string) (*faults.Bucket, s3bucket.Config) {
	t.Helper()
	bucket := &faults.Bucket{Name: "archive", Policy: policy}
	server := httptest.NewServer(bucket)
	t.Cleanup(server.Close)
	return bucket, s3bucket.Config{Endpoint: server.URL, Region: "local", Bucket: bucket.Name, AccessKeyID: "id", SecretAccessKey: "secret"}
}

// twoParts yields events that need a multipart upload, whose parts have 16 MiB.
func twoParts() Events { return incompressible(17, 1<<20) }

func TestTemporaryKeysExpireDuringUpload(t *testing.T) {
	t.Parallel()
	var session atomic.Int64 // ends with each request
	_, c := serveBucket(t, func(r *http.Request) string {
		n := session.Add(1) - 1
		if r.Header.Get("X-Amz-Security-Token") != fmt.Sprint("token", n) || !strings.Contains(r.Header.Get("Authorization"), fmt.Sprintf("=id%d/", n)) {
			return "InvalidToken"
		}
		return ""
	})
	c.AccessKeyID, c.SecretAccessKey = "", ""
	c.Credentials = s3bucket.CredentialsFunc(func(context.Context) (string, string, string, error) {
		return fmt.Sprint("id", session.Load()), "secret", fmt.Sprint("token", session.Load()), nil
	})
	a := newS3(t, c, JSONL)
	_, err := a.Verify(t.Context(), write(t, a, twoParts()).Name)
	check(t, err)

	for _, cause := range []error{errors.New("the session has expired"), nil} {
		c.Credentials = s3bucket.CredentialsFunc(func(context.Context) (string, string, string, error) { return "", "", "", cause })
		before := session.Load()
		if _, err := newS3(t, c, JSONL).List(t.Context()); err == nil || cause != nil && !errors.Is(err, cause) || session.Load() != before {
			t.Errorf("without keys: %v after %d requests", err, session.Load()-before)
		}
	}
}

func TestEveryWriteRequestsEncryption(t *testing.T) {
	t.Parallel()
	for mode, key := range map[string]string{"AES256": "", "aws:kms": "alias/archive", "aws:kms:dsse": ""} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			bucket, c := serveBucket(t, func(r *http.Request) string {
				const header = "X-Amz-Server-Side-Encryption"
				if faults.CreatesObject(r) && (r.Header.Get(header) != mode || r.Header.Get(header+"-Aws-Kms-Key-Id") != key) {
					return "AccessDenied"
				}
				return ""
			})
			if err := newS3(t, c, JSONL).CheckWrite(t.Context()); !strings.Contains(outrider.Hint(err), "encryption") {
				t.Errorf("CheckWrite without encryption = %v", err)
			}
			c.Encryption, c.KMSKeyID = mode, key
			a := newS3(t, c, JSONL)
			check(t, a.CheckWrite(t.Context()))
			if keys, uploads := bucket.Contents(); len(keys)+uploads > 0 {
				t.Errorf("CheckWrite left %q and %d uploads", keys, uploads)
			}
			write(t, a, sequence(samples()...))
			if key != "" { // CheckWrite has started a multipart upload in each mode
				write(t, a, twoParts())
			}
		})
	}
}

func TestFailedUploadLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, refused := range map[string]func(*http.Request) bool{
		"part":       func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "1" },
		"completion": func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Query().Has("uploadId") },
		"manifest": func(r *http.Request) bool {
			return r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, manifestSuffix)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bucket, c := serveBucket(t, func(r *http.Request) string { return map[bool]string{true: "AccessDenied"}[refused(r)] })
			_, err := newS3(t, c, Parquet).Write(t.Context(), twoParts())
			if keys, uploads := bucket.Contents(); outrider.Hint(err) == "" || len(keys)+uploads > 0 {
				t.Errorf("Write = %v, and left %q and %d uploads", err, keys, uploads)
			}
		})
	}
}

func TestCheckWriteOnServer(t *testing.T) {
	t.Parallel()
	c := newBucket(t)
	check(t, newS3(t, c, JSONL).CheckWrite(t.Context()))
	c.SecretAccessKey = "outdated"
	if newS3(t, c, JSONL).CheckWrite(t.Context()) == nil {
		t.Error("a wrong key passed")
	}
}

func TestInvalidS3Settings(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*s3bucket.Config){
		"no credentials":     func(c *s3bucket.Config) { c.SecretAccessKey = "" },
		"two credentials":    func(c *s3bucket.Config) { c.Credentials = s3bucket.CredentialsFunc(nil) },
		"unknown encryption": func(c *s3bucket.Config) { c.Encryption = "kms" },
		"key without KMS":    func(c *s3bucket.Config) { c.Encryption, c.KMSKeyID = "AES256", "k" },
	} {
		c := s3bucket.Config{Endpoint: "http://127.0.0.1", Region: "r", Bucket: "archive", AccessKeyID: "id", SecretAccessKey: "secret"}
		change(&c)
		if _, err := s3bucket.New(c); !errors.Is(err, ErrConfig) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
