package schema

import (
	"cmp"
	"context"

	"github.com/outrider-dev/outrider"
)

// Options decide how a Catalog treats events without a version. By default they are valid.
type Options struct {
	// DefaultVersion is the version of an event that has none.
	DefaultVersion string
	// RequireVersion makes an event without a version invalid.
	RequireVersion bool
}

// Catalog validates events against the schemas of a Source. It reloads a schema in
// use every 30 seconds, and keeps the last copy if that fails. It is safe for
// concurrent use.
type Catalog struct {
	options Options
	schemas *cache[Ref, *Schema]
}

// NewCatalog returns a Catalog that loads each schema on first use.
func NewCatalog(source Source, o Options) *Catalog {
	return &Catalog{o, newCache(func(ctx context.Context, ref Ref, previous *Schema) (*Schema, error) {
		s, err := source.Load(ctx, ref)
		if err == nil && previous != nil && s.equal(previous) {
			return previous, nil // keeps the IDs that Encoders have cached
		}
		return s, err
	})}
}

// Schema returns a schema, and waits for its load if it is not cached.
func (c *Catalog) Schema(ctx context.Context, ref Ref) (*Schema, error) {
	e := c.schemas.get(ctx, ref)
	if e.err != nil && ctx.Err() != nil {
		e.err = ctx.Err()
	}
	return e.result(ref)
}

// Validate implements outrider.Validator. It returns an *InvalidError or an *UnavailableError.
func (c *Catalog) Validate(ctx context.Context, e outrider.Event) error {
	ref, err := c.refOf(&e, false)
	if err != nil || ref.Version == "" {
		return err
	}
	s, err := c.Schema(ctx, ref)
	if err != nil {
		return err
	}
	return s.Validate(e.Payload, e.ContentType)
}

// refOf returns a Ref without a version if the event needs no validation.
func (c *Catalog) refOf(e *outrider.Event, required bool) (Ref, error) {
	unversioned := Ref{Type: e.Type}
	text := cmp.Or(e.SchemaVersion(), c.options.DefaultVersion)
	switch version, ok := ParseVersion(text); {
	case ok:
		return Ref{e.Type, version}, nil
	case text != "":
		return unversioned, invalidf("has a malformed schema_version header; expected a version such as 2 or 1.4").of(unversioned)
	case required || c.options.RequireVersion:
		return unversioned, invalidf("has no schema_version header").of(unversioned)
	}
	return unversioned, nil
}
