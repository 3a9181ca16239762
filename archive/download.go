package archive

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/outrider-dev/outrider/internal/opskit/readahead"
)

// downloadBytes bounds the data that is held in memory. A larger file is streamed.
const downloadBytes = 24 << 20

// download is an archive whose data has the right checksum, unless err is set.
type download struct {
	Manifest
	from *Archive // reads the data
	err  error
}

// downloads fetches several archives at a time, and yields them in order.
func (a *Archive) downloads(ctx context.Context, manifests []Manifest) iter.Seq2[int, download] {
	return func(yield func(int, download) bool) {
		for done := 0; done < len(manifests); {
			batch := a.nextBatch(manifests[done:])
			readers, errs := readahead.All(batch, func(m Manifest) (*Archive, error) { return a.fetch(ctx, m) })
			for i, m := range batch {
				if !yield(done+i, download{m, readers[i], errs[i]}) {
					return
				}
			}
			done += len(batch)
		}
	}
}

// streamed is downloads for verified archives that are read from their storage.
func (a *Archive) streamed(manifests []Manifest) iter.Seq2[int, download] {
	all := make([]download, len(manifests))
	for i, m := range manifests {
		all[i] = download{Manifest: m, from: a}
	}
	return slices.All(all)
}

// parallelReads is lower for a table, whose pool also serves other work.
func (a *Archive) parallelReads() int {
	if a.format == tableFormat {
		return 2
	}
	return readahead.Parallel
}

func (a *Archive) nextBatch(manifests []Manifest) []Manifest {
	n, free := 1, downloadBytes-manifests[0].Bytes
	for ; n < min(len(manifests), a.parallelReads()) && manifests[n].Bytes <= free; n++ {
		free -= manifests[n].Bytes
	}
	return manifests[:n]
}

// fetch checks the checksum of m's data, and returns an Archive from which to decode it.
func (a *Archive) fetch(ctx context.Context, m Manifest) (*Archive, error) {
	if m.Bytes > downloadBytes {
		return a, a.checkData(ctx, m, io.Discard)
	}
	data := make([]byte, 0, m.Bytes)
	err := a.checkData(ctx, m, writerFunc(func(p []byte) (int, error) {
		if len(data)+len(p) > cap(data) {
			return 0, fmt.Errorf("%w: the data has more than the expected %d bytes", ErrCorrupt, m.Bytes)
		}
		data = append(data, p...)
		return len(p), nil
	}))
	return &Archive{storage: fetchedStorage{a.storage, data}, source: a.source, parquet: a.parquet}, err
}

// fetchedStorage has the data of one archive in memory.
type fetchedStorage struct {
	storage
	data []byte
}

func (s fetchedStorage) openData(context.Context, Manifest) (io.ReadCloser, error) {
	r := bytes.NewReader(s.data)
	return dataFile{r, r, io.NopCloser(r)}, nil
}

// dataFile is data from which every format can be decoded.
type dataFile struct {
	io.Reader
	io.ReaderAt
	io.Closer
}
