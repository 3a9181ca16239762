package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/secret"
)

// partBytes is the upload buffer. S3 allows 10,000 parts, or 156 GiB per archive.
const partBytes = 16 << 20

// S3Config locates an existing bucket. Credentials are never taken from the
// environment or a metadata service. All fields except Prefix, Timeout and the sources are required.
type S3Config struct {
	Endpoint        string // https://host[:port] or http://host[:port]
	Region          string
	Bucket          string
	Prefix          string // directory in the bucket
	AccessKeyID     string
	SecretAccessKey string
	// AccessKeyIDSource and SecretAccessKeySource, if set, replace the two values for each request.
	AccessKeyIDSource, SecretAccessKeySource secret.Source
	// Timeout limits how long a connection can transfer no data. Default: 1 minute.
	Timeout time.Duration
}

// NewS3 keeps archives in a bucket, under s.Prefix/c.Source/.
func NewS3(s S3Config, c Config) (*Archive, error) {
	u, err := url.Parse(s.Endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RequestURI() != "/" {
		return nil, fmt.Errorf("%w: the S3 endpoint must be https://host[:port] or http://host[:port]", ErrConfig)
	}
	if s.Region == "" || s.Bucket == "" || s.AccessKeyID == "" && s.AccessKeyIDSource == nil || s.SecretAccessKey == "" && s.SecretAccessKeySource == nil {
		return nil, fmt.Errorf("%w: S3 requires a region, a bucket, an access key ID and a secret access key", ErrConfig)
	}
	transport, err := minio.DefaultTransport(u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: cmp.Or(s.Timeout, time.Minute)}
	transport.ResponseHeaderTimeout = 0 // timeoutConn covers it
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return timeoutConn{conn, dialer.Timeout}, nil
	}
	client, err := minio.New(u.Host, &minio.Options{
		Creds:  credentials.New(s3Keys{s}),
		Region: s.Region, Secure: u.Scheme == "https", Transport: transport, MaxRetries: 4,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	client.SetS3EnableDualstack(false) // it would replace the configured host on AWS
	return newArchive(s3Storage{client, s.Bucket, path.Join("/", s.Prefix, c.Source)[1:] + "/"}, c)
}

// s3Keys is a credentials.Provider that never caches.
type s3Keys struct{ config S3Config }

func (k s3Keys) Retrieve() (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(k.config.Timeout, time.Minute))
	defer cancel()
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

type s3Storage struct {
	client         *minio.Client
	bucket, prefix string
}

func (s s3Storage) explain(err error) error {
	if err == nil {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("bucket %s: %w", s.bucket, err),
		"check that the S3 endpoint is reachable, the bucket exists in this region, and the access key can list, read and write it")
}

func (s s3Storage) put(ctx context.Context, name string, r io.Reader, size int64) error {
	// Buckets with Object Lock require the MD5 header.
	_, err := s.client.PutObject(ctx, s.bucket, s.prefix+name, r, size, minio.PutObjectOptions{PartSize: partBytes, SendContentMd5: true})
	return s.explain(err)
}

func (s s3Storage) writeData(ctx context.Context, m Manifest, write func(io.Writer) error) error {
	r, w := io.Pipe()
	uploaded := make(chan error, 1)
	go func() {
		err := s.put(ctx, m.file(), r, -1)
		r.CloseWithError(err)
		uploaded <- err
	}()
	if err := write(w); err != nil {
		// The client would complete the upload if it received io.ErrUnexpectedEOF.
		w.CloseWithError(errors.New("upload aborted"))
		<-uploaded //nolint:errcheck // the write error is the cause
		return err
	}
	return errors.Join(w.Close(), <-uploaded)
}

func (s s3Storage) writeManifest(ctx context.Context, name string, data []byte) error {
	return s.put(ctx, name+manifestSuffix, bytes.NewReader(data), int64(len(data)))
}

func (s s3Storage) open(ctx context.Context, name string) (io.ReadCloser, error) {
	object, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, s.explain(err)
	}
	if _, err := object.Stat(); err != nil {
		_ = object.Close() // nothing was read
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return nil, fs.ErrNotExist
		}
		return nil, s.explain(err)
	}
	return object, nil
}

func (s s3Storage) openData(ctx context.Context, m Manifest) (io.ReadCloser, error) {
	return s.open(ctx, m.file())
}

func (s s3Storage) openManifest(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.open(ctx, name+manifestSuffix)
}

func (s s3Storage) names(ctx context.Context) ([]string, error) {
	var names []string
	for object := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix}) {
		if object.Err != nil {
			return nil, s.explain(object.Err)
		}
		if name, ok := strings.CutSuffix(path.Base(object.Key), manifestSuffix); ok {
			names = append(names, name)
		}
	}
	return names, ctx.Err() // cancellation ends the listing without an error
}

func (s s3Storage) remove(ctx context.Context, m Manifest) error {
	for _, name := range []string{m.Name + manifestSuffix, m.file()} {
		if err := s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}); err != nil {
			return err
		}
	}
	return nil
}
