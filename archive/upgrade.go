package archive

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// Upgrade rewrites the Parquet archives of version 1 among names, so that their data is in the
// directory of the Parquet files and has the current columns. It calls done after each one.
// Names and events stay the same, but releases that read only version 1 cannot read the result.
//
// An original is deleted only after its replacement was verified. If Upgrade fails or is
// interrupted, every archive remains readable, and another call completes the work.
func (a *Archive) Upgrade(ctx context.Context, names []string, done func(name string)) error {
	s, ok := a.storage.(fileStorage)
	if !ok {
		return nil
	}
	files, err := s.list(ctx, "")
	if err != nil {
		return fmt.Errorf("list archives: %w", err)
	}
	slices.Sort(files)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		m, err := a.Manifest(ctx, name)
		if err != nil {
			return err
		}
		original := Manifest{Version: version1, Name: name, Format: Parquet}.file()
		if _, left := slices.BinarySearch(files, original); m.Format != Parquet || m.Version == version2 && !left {
			continue
		}
		if err = a.upgrade(ctx, m); err == nil {
			err = s.removeFile(ctx, original)
		}
		if err != nil {
			return fmt.Errorf("upgrade archive %s: %w", name, err)
		}
		done(name)
	}
	return nil
}

// upgrade leaves a verified archive of version 2. It removes nothing after a failure: a
// concurrent call writes the same bytes to the same path, and can have deleted the original.
func (a *Archive) upgrade(ctx context.Context, old Manifest) error {
	if err := a.check(ctx, old); err != nil || old.Version == version2 {
		return err
	}
	m := old
	m.Version = version2
	m, err := a.writeData(ctx, m, func(yield func(store.Retained) error) error { return a.read(ctx, old, yield) })
	if err != nil {
		return err
	}
	if err := a.check(ctx, m); err != nil {
		return err
	}
	return a.writeManifest(ctx, m)
}

// StrayFiles returns the files among the Parquet files that have no manifest, as paths in the
// source's directory. Outrider ignores them, but a query of that directory reads them.
// The data of an archive that is being written can be among them.
func (a *Archive) StrayFiles(ctx context.Context) ([]string, error) {
	s, ok := a.storage.(fileStorage)
	if !ok {
		return nil, nil
	}
	files, err := s.list(ctx, parquetDir) // first, because a manifest is written after its data
	if err != nil {
		return nil, fmt.Errorf("list Parquet files: %w", err)
	}
	names, err := a.List(ctx)
	if err != nil {
		return nil, err
	}
	known := make(map[string]bool, len(names))
	for _, name := range names {
		known[name+"."+string(Parquet)] = true
	}
	var stray []string
	for _, file := range files {
		if !known[file] {
			stray = append(stray, parquetDir+file)
		}
	}
	return stray, nil
}

// HasParquetFiles reports whether the source's directory has Parquet files of either version. It reads none of them.
func (a *Archive) HasParquetFiles(ctx context.Context) (bool, error) {
	s, ok := a.storage.(fileStorage)
	if !ok {
		return false, nil
	}
	for _, dir := range []string{parquetDir, ""} {
		files, err := s.list(ctx, dir)
		if found := slices.ContainsFunc(files, func(file string) bool { return strings.HasSuffix(file, "."+string(Parquet)) }); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
