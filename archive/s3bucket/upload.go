package s3bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// partBytes is the upload buffer. S3 allows 10,000 parts, or 156 GiB per archive.
const partBytes = 16 << 20

// Write implements archive.Bucket. It buffers up to 16 MiB, and uploads a larger object in parts.
func (b *Bucket) Write(ctx context.Context, path string, write func(io.Writer) error) error {
	w := &partWriter{ctx: ctx, upload: b.newUpload(path)}
	defer w.upload.abort(ctx)
	if err := write(w); err != nil {
		return err
	}
	return w.upload.finish(ctx, w.part)
}

// partWriter sends a part only when more data follows it, so that the last part is never empty.
type partWriter struct {
	ctx    context.Context //nolint:containedctx // io.Writer has no parameter for it
	upload *upload
	part   []byte
}

func (w *partWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if len(w.part) == partBytes {
			if err := w.upload.addPart(w.ctx, w.part); err != nil {
				return len(p) - len(rest), err
			}
			w.part = w.part[:0]
		}
		n := min(len(rest), partBytes-len(w.part))
		w.part, rest = append(w.part, rest[:n]...), rest[n:]
	}
	return len(p), nil
}

// CheckWrite implements archive.Bucket. It starts a multipart upload, sends one byte and aborts it.
func (b *Bucket) CheckWrite(ctx context.Context, path string) error {
	u := b.newUpload(path)
	defer u.abort(ctx)
	return u.addPart(ctx, []byte{0})
}

// upload writes one object. It makes the multipart calls itself, because the client's
// PutObject makes none for Google Cloud Storage, and then requires the size in advance.
type upload struct {
	*Bucket
	core  minio.Core
	key   string
	id    string // of the multipart upload, while it is incomplete
	parts []minio.CompletePart
}

func (b *Bucket) newUpload(path string) *upload {
	return &upload{Bucket: b, core: minio.Core{Client: b.client}, key: b.prefix + path}
}

func (u *upload) addPart(ctx context.Context, data []byte) (err error) {
	if u.id == "" {
		if u.id, err = u.core.NewMultipartUpload(ctx, u.bucket, u.key, u.options); err != nil {
			return u.explain(err)
		}
	}
	// S3 takes the encryption from the first request, and rejects those headers on the others.
	number, options := len(u.parts)+1, minio.PutObjectPartOptions{DisableContentSha256: true}
	options.Md5Base64, options.Sha256Hex = digests(data)
	part, err := u.core.PutObjectPart(ctx, u.bucket, u.key, u.id, number, bytes.NewReader(data), int64(len(data)), options)
	if err != nil {
		return u.explain(err)
	}
	u.parts = append(u.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
	return nil
}

// finish sends the last part, and makes the object visible.
func (u *upload) finish(ctx context.Context, data []byte) error {
	if u.id == "" {
		md5Base64, sha256Hex := digests(data)
		_, err := u.core.PutObject(ctx, u.bucket, u.key, bytes.NewReader(data), int64(len(data)), md5Base64, sha256Hex, u.options)
		return u.explain(err)
	}
	if err := u.addPart(ctx, data); err != nil {
		return err
	}
	if _, err := u.core.CompleteMultipartUpload(ctx, u.bucket, u.key, u.id, u.parts, minio.PutObjectOptions{}); err != nil {
		return u.explain(err)
	}
	u.id = ""
	return nil
}

// abort discards the parts of an incomplete upload, also after ctx is canceled.
func (u *upload) abort(ctx context.Context) {
	if u.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(3*time.Second))
	defer cancel()
	_ = u.core.AbortMultipartUpload(ctx, u.bucket, u.key, u.id) // the permission is optional, and readers never see the parts
}

// digests returns the MD5 that buckets with Object Lock require, and the SHA-256 that is signed.
func digests(data []byte) (md5Base64, sha256Hex string) {
	m, s := md5.Sum(data), sha256.Sum256(data)
	return base64.StdEncoding.EncodeToString(m[:]), hex.EncodeToString(s[:])
}

func (s Config) putOptions() (minio.PutObjectOptions, error) {
	// This disables only the streaming signature, which Google Cloud Storage does not support.
	options := minio.PutObjectOptions{DisableContentSha256: true}
	switch {
	case s.Encryption == "aws:kms" || s.Encryption == "aws:kms:dsse":
		options.ServerSideEncryption = kmsEncryption{s.Encryption, s.KMSKeyID}
	case s.Encryption != "" && s.Encryption != "AES256":
		return options, fmt.Errorf("%w: the encryption is %q; expected AES256, aws:kms or aws:kms:dsse", record.ErrConfig, s.Encryption)
	case s.KMSKeyID != "":
		return options, fmt.Errorf("%w: a KMS key requires the encryption aws:kms or aws:kms:dsse", record.ErrConfig)
	case s.Encryption == "AES256":
		options.ServerSideEncryption = encrypt.NewSSE()
	}
	return options, nil
}

// kmsEncryption is an encrypt.ServerSide. The client's own has no dual-layer mode.
type kmsEncryption struct{ mode, keyID string }

func (kmsEncryption) Type() encrypt.Type { return encrypt.KMS }

func (e kmsEncryption) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, e.mode)
	if e.keyID != "" {
		h.Set(encrypt.SseKmsKeyID, e.keyID)
	}
}
