package archive

import (
	"context"
	"io"
)

// Bucket is an object store; see package archive/s3bucket. It is a separate package, so that a
// program without a bucket does not link its client. Paths have forward slashes.
type Bucket interface {
	// Write stores what write produces as one object, which is durable when Write returns.
	// After an error, no part of the object is visible.
	Write(ctx context.Context, path string, write func(io.Writer) error) error
	// Open returns fs.ErrNotExist for a missing object. The result is also an io.ReaderAt.
	Open(ctx context.Context, path string) (io.ReadCloser, error)
	// List returns the last elements of the paths in dir, which ends with a slash and need not exist.
	List(ctx context.Context, dir string) ([]string, error)
	// Remove deletes an object, if it exists.
	Remove(ctx context.Context, path string) error
	// CheckWrite tests whether an object could be written at path, but creates none.
	CheckWrite(ctx context.Context, path string) error
	// KeepsVersions reports whether Remove has been answered with a delete marker.
	KeepsVersions() bool
}

// NewBucket keeps archives in a bucket, under c.Source/.
func NewBucket(b Bucket, c Config) (*Archive, error) {
	return newArchive(bucketStorage{b, c.Source + "/"}, c)
}

// CheckWrite tests whether a bucket accepts uploads with the configured credentials and
// encryption. It creates no object. It does nothing for a directory or a table.
func (a *Archive) CheckWrite(ctx context.Context) error {
	if s, ok := a.storage.(bucketStorage); ok {
		return s.bucket.CheckWrite(ctx, s.dir+"write-check")
	}
	return nil
}

// KeepsVersions reports whether a bucket has answered a deletion of this Archive with a delete
// marker. The removed data then remains readable as a noncurrent version.
func (a *Archive) KeepsVersions() bool {
	s, ok := a.storage.(bucketStorage)
	return ok && s.bucket.KeepsVersions()
}

// bucketStorage implements storage and fileStorage for the directory of one source.
type bucketStorage struct {
	bucket Bucket
	dir    string
}

func (s bucketStorage) writeData(ctx context.Context, m Manifest, write func(io.Writer) error) error {
	return s.bucket.Write(ctx, s.dir+m.file(), write)
}

func (s bucketStorage) writeManifest(ctx context.Context, name string, data []byte) error {
	return s.addFile(ctx, name+manifestSuffix, data)
}

func (s bucketStorage) addFile(ctx context.Context, path string, data []byte) error {
	return s.bucket.Write(ctx, s.dir+path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func (s bucketStorage) open(ctx context.Context, path string) (io.ReadCloser, error) {
	return s.bucket.Open(ctx, s.dir+path)
}

func (s bucketStorage) list(ctx context.Context, dir string) ([]string, error) {
	return s.bucket.List(ctx, s.dir+dir)
}

func (s bucketStorage) removeFile(ctx context.Context, path string) error {
	return s.bucket.Remove(ctx, s.dir+path)
}

func (s bucketStorage) openData(ctx context.Context, m Manifest) (io.ReadCloser, error) {
	return s.open(ctx, m.file())
}

func (s bucketStorage) openManifest(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.open(ctx, name+manifestSuffix)
}

func (s bucketStorage) names(ctx context.Context) ([]string, error) { return manifestNames(ctx, s) }

func (s bucketStorage) dataNames(ctx context.Context) ([]string, error) { return dataFileNames(ctx, s) }

func (s bucketStorage) remove(ctx context.Context, m Manifest) error { return removeFiles(ctx, s, m) }
