// Package s3bucket lets package archive use S3 or a compatible object store:
//
//	bucket, err := s3bucket.New(s3bucket.Config{...})
//	...
//	a, err := archive.NewBucket(bucket, archive.Config{Source: "shop"})
package s3bucket

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/secret"
)

// Config locates an existing bucket. Credentials are never taken from the
// environment or a metadata service. Endpoint, Region and Bucket are required, and
// either Credentials or an access key.
type Config struct {
	Endpoint        string // https://host[:port] or http://host[:port]
	Region          string
	Bucket          string
	Prefix          string // directory in the bucket
	AccessKeyID     string
	SecretAccessKey string
	// AccessKeyIDSource and SecretAccessKeySource, if set, replace the two values for each request.
	AccessKeyIDSource, SecretAccessKeySource secret.Source
	// Credentials supplies temporary keys, such as those of a role, instead of an access key.
	Credentials Credentials
	// Encryption is the server-side encryption to request for each object: "AES256",
	// "aws:kms" or "aws:kms:dsse". Default: none is requested, so the bucket's default applies.
	Encryption string
	// KMSKeyID is the ID or ARN of the key for "aws:kms" and "aws:kms:dsse". Default: the key that AWS manages.
	KMSKeyID string
	// Timeout limits how long a connection can transfer no data. Default: 1 minute.
	Timeout time.Duration
}

// Credentials supplies the keys that sign requests.
type Credentials interface {
	// Keys is called for each request, including each part of an upload, so it should cache
	// them until shortly before they expire. It must be safe for concurrent use.
	Keys(ctx context.Context) (accessKeyID, secretAccessKey, sessionToken string, err error)
}

// CredentialsFunc implements Credentials with a function.
type CredentialsFunc func(ctx context.Context) (accessKeyID, secretAccessKey, sessionToken string, err error)

// Keys calls f.
func (f CredentialsFunc) Keys(ctx context.Context) (accessKeyID, secretAccessKey, sessionToken string, err error) {
	return f(ctx)
}

// New performs no I/O. An invalid setting is an archive.ErrConfig.
func New(s Config) (*Bucket, error) {
	transport, err := minio.DefaultTransport(strings.HasPrefix(strings.ToLower(s.Endpoint), "https:"))
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: s.timeout()}
	transport.ResponseHeaderTimeout = 0 // timeoutConn covers it
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return timeoutConn{conn, dialer.Timeout}, nil
	}
	return newBucket(s, transport)
}

func newBucket(s Config, transport http.RoundTripper) (*Bucket, error) {
	u, err := url.Parse(s.Endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RequestURI() != "/" {
		return nil, fmt.Errorf("%w: the S3 endpoint must be https://host[:port] or http://host[:port]", record.ErrConfig)
	}
	hasID, hasSecret := s.AccessKeyID != "" || s.AccessKeyIDSource != nil, s.SecretAccessKey != "" || s.SecretAccessKeySource != nil
	switch {
	case s.Region == "" || s.Bucket == "" || s.Credentials == nil && (!hasID || !hasSecret):
		return nil, fmt.Errorf("%w: S3 requires a region, a bucket, and credentials or an access key ID and a secret access key", record.ErrConfig)
	case s.Credentials != nil && (hasID || hasSecret):
		return nil, fmt.Errorf("%w: S3 takes either credentials or an access key, not both", record.ErrConfig)
	}
	options, err := s.putOptions()
	if err != nil {
		return nil, err
	}
	markers := &markerDetector{transport: transport}
	client, err := minio.New(u.Host, &minio.Options{
		Creds:  credentials.New(s3Keys{s}),
		Region: s.Region, Secure: u.Scheme == "https", Transport: markers, MaxRetries: 4,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", record.ErrConfig, err)
	}
	client.SetS3EnableDualstack(false)                            // it would replace the configured host on AWS
	prefix := strings.TrimLeft(path.Join("/", s.Prefix)+"/", "/") // empty, or ends with a slash
	return &Bucket{client, s.Bucket, prefix, options, markers}, nil
}

func (s Config) timeout() time.Duration { return cmp.Or(s.Timeout, time.Minute) }

// s3Keys is a credentials.Provider that never caches.
type s3Keys struct{ config Config }

func (k s3Keys) Retrieve() (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), k.config.timeout())
	defer cancel()
	if k.config.Credentials != nil {
		id, key, token, err := k.config.Credentials.Keys(ctx)
		if err == nil && (id == "" || key == "") { // the client would send an anonymous request
			err = errors.New("the credentials have no access key")
		}
		return credentials.Value{AccessKeyID: id, SecretAccessKey: key, SessionToken: token, SignerType: credentials.SignatureV4}, err
	}
	id, idErr := secret.Resolve(ctx, k.config.AccessKeyIDSource, k.config.AccessKeyID)
	key, keyErr := secret.Resolve(ctx, k.config.SecretAccessKeySource, k.config.SecretAccessKey)
	return credentials.Value{AccessKeyID: id, SecretAccessKey: key, SignerType: credentials.SignatureV4}, errors.Join(idErr, keyErr)
}

func (k s3Keys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

func (s3Keys) IsExpired() bool { return true }

// timeoutConn fails a stalled transfer without limiting the duration of a large one.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c timeoutConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c timeoutConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// Bucket implements archive.Bucket. It is safe for concurrent use.
type Bucket struct {
	client         *minio.Client
	bucket, prefix string
	options        minio.PutObjectOptions
	markers        *markerDetector
}

func (b *Bucket) explain(err error) error {
	if err == nil {
		return nil
	}
	hint := "check that the S3 endpoint is reachable, the bucket exists in this region, and the credentials can list, read and write it"
	switch minio.ToErrorResponse(err).Code {
	case "InvalidObjectState":
		hint = "the object is in a storage class that cannot be read directly, such as Glacier; restore it in the bucket, and repeat the command"
	case minio.AccessDenied:
		hint = "check the permissions on the bucket and its KMS key, and whether the bucket's policy requires server-side encryption; see docs/reference/archive-format.md#s3"
	}
	return outrider.WithHint(fmt.Errorf("bucket %s: %w", b.bucket, err), cmp.Or(outrider.Hint(err), hint))
}

// Open implements archive.Bucket.
func (b *Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	object, err := b.client.GetObject(ctx, b.bucket, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.explain(err)
	}
	body := bufio.NewReader(object)
	// Unlike Stat, the first read needs no request of its own.
	if _, err := body.Peek(1); err != nil && err != io.EOF { // a wrapped EOF is a broken connection
		_ = object.Close() // nothing was read
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return nil, fs.ErrNotExist
		}
		return nil, b.explain(err)
	}
	return struct {
		io.Reader
		io.ReaderAt
		io.Closer
	}{body, object, object}, nil
}

// List implements archive.Bucket.
func (b *Bucket) List(ctx context.Context, dir string) ([]string, error) {
	var names []string
	for object := range b.client.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: b.prefix + dir}) {
		if object.Err != nil {
			return nil, b.explain(object.Err)
		}
		if object.Key != b.prefix+dir { // consoles create an empty object for a folder
			names = append(names, path.Base(object.Key))
		}
	}
	return names, ctx.Err() // cancellation ends the listing without an error
}

// Remove implements archive.Bucket.
func (b *Bucket) Remove(ctx context.Context, path string) error {
	err := b.client.RemoveObject(ctx, b.bucket, b.prefix+path, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey { // from Google Cloud Storage
		return nil
	}
	return b.explain(err)
}
