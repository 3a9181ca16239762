package faults

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Bucket is an S3 bucket in memory, for rules that the test server cannot enforce. It checks
// the digests of uploads, but not signatures. Keys that contain XML syntax cannot be listed.
type Bucket struct {
	Name string
	// Policy returns the S3 error code with which to refuse a request, or "". Calls do not overlap.
	Policy func(*http.Request) string

	mu      sync.Mutex
	objects map[string]string
	uploads map[string][]string // parts by upload ID
	started int
}

// Contents returns the keys of the objects, and the number of incomplete multipart uploads.
func (b *Bucket) Contents() (keys []string, uploads int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.objects)), len(b.uploads)
}

// CreatesObject reports whether r is one of the requests that choose an object's encryption.
func CreatesObject(r *http.Request) bool {
	return r.URL.Query().Has("uploads") || r.Method == http.MethodPut && !r.URL.Query().Has("uploadId")
}

func (b *Bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	b.mu.Lock()
	if b.objects == nil {
		b.objects, b.uploads = map[string]string{}, map[string][]string{}
	}
	key := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/"+b.Name), "/")
	response, code := b.apply(r, key, body)
	b.mu.Unlock()
	w.Header().Set("ETag", `"etag"`)
	switch {
	case code == "NoSuchKey":
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	case code != "":
		http.Error(w, "<Error><Code>"+code+"</Code><Message>"+code+"</Message></Error>", http.StatusForbidden)
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	default:
		http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(response))
	}
}

func (b *Bucket) apply(r *http.Request, key string, body []byte) (response, code string) {
	if code := b.refusal(r, body); code != "" {
		return "", code
	}
	query := r.URL.Query()
	switch id := query.Get("uploadId"); {
	case query.Has("list-type"):
		return b.list(query.Get("prefix"), query.Get("continuation-token")), ""
	case query.Has("uploads"):
		b.started++
		b.uploads[strconv.Itoa(b.started)] = nil
		return fmt.Sprintf("<InitiateMultipartUploadResult><UploadId>%d</UploadId></InitiateMultipartUploadResult>", b.started), ""
	case id != "" && r.Method == http.MethodPut:
		b.uploads[id] = append(b.uploads[id], string(body))
	case id != "" && r.Method == http.MethodPost:
		b.objects[key] = strings.Join(b.uploads[id], "")
		delete(b.uploads, id)
		return "<CompleteMultipartUploadResult><Bucket>" + b.Name + "</Bucket></CompleteMultipartUploadResult>", ""
	case id != "":
		delete(b.uploads, id)
	case r.Method == http.MethodPut:
		b.objects[key] = string(body)
	default:
		object, ok := b.objects[key]
		if !ok {
			return "", "NoSuchKey"
		}
		if r.Method == http.MethodDelete {
			delete(b.objects, key)
		}
		return object, ""
	}
	return "", ""
}

func (b *Bucket) refusal(r *http.Request, body []byte) string {
	if r.Method == http.MethodPut {
		m, s := md5.Sum(body), sha256.Sum256(body)
		if r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(m[:]) || r.Header.Get("X-Amz-Content-Sha256") != hex.EncodeToString(s[:]) {
			return "BadDigest"
		}
	}
	if !CreatesObject(r) && r.Header.Get("X-Amz-Server-Side-Encryption") != "" {
		return "InvalidArgument"
	}
	if b.Policy == nil {
		return ""
	}
	return b.Policy(r)
}

// list returns up to 1,000 keys, as S3 does.
func (b *Bucket) list(prefix, from string) string {
	var out strings.Builder
	listed := 0
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		if name, ok := strings.CutPrefix(key, prefix); ok && key >= from && !strings.Contains(name, "/") {
			if listed++; listed > 1000 {
				fmt.Fprintf(&out, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", key)
				break
			}
			fmt.Fprintf(&out, "<Contents><Key>%s</Key></Contents>", key)
		}
	}
	return "<ListBucketResult>" + out.String() + "</ListBucketResult>"
}
