package archive

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/outrider-dev/outrider/internal/ctxtime"
)

// partBytes is the upload buffer. S3 allows 10,000 parts, or 156 GiB per archive.
const partBytes = 16 << 20

// CheckWrite tests whether a bucket accepts uploads with the configured credentials and
// encryption. It starts a multipart upload, sends one byte and aborts it, so it creates no
// object. It does nothing for a directory or a table.
func (a *Archive) CheckWrite(ctx context.Context) error {
	s, ok := a.storage.(s3Storage)
	if !ok {
		return nil
	}
	u := s.newUpload("write-check")
	defer u.abort(ctx)
	return u.addPart(ctx, []byte{0})
}

// upload writes one object. It makes the multipart calls itself, because the client's
// PutObject makes none for Google Cloud Storage, and then requires the size in advance.
type upload struct {
	s3Storage
	core  minio.Core
	key   string
	id    string // of the multipart upload, while it is incomplete
	parts []minio.CompletePart
}

func (s s3Storage) newUpload(path string) *upload {
	return &upload{s3Storage: s, core: minio.Core{Client: s.client}, key: s.prefix + path}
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

func (s S3Config) putOptions() (minio.PutObjectOptions, error) {
	// This disables only the streaming signature, which Google Cloud Storage does not support.
	options := minio.PutObjectOptions{DisableContentSha256: true}
	switch {
	case s.Encryption == "aws:kms" || s.Encryption == "aws:kms:dsse":
		options.ServerSideEncryption = kmsEncryption{s.Encryption, s.KMSKeyID}
	case s.Encryption != "" && s.Encryption != "AES256":
		return options, fmt.Errorf("%w: the encryption is %q; expected AES256, aws:kms or aws:kms:dsse", ErrConfig, s.Encryption)
	case s.KMSKeyID != "":
		return options, fmt.Errorf("%w: a KMS key requires the encryption aws:kms or aws:kms:dsse", ErrConfig)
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
