package ops

import "context"

// recordArchive precedes the deletion of the archive's events. The table of records is optional.
func (e *execution) recordArchive(ctx context.Context, name string, events int64) error {
	access, err := e.db.Archives.Access(ctx)
	if err != nil || !access.Insert {
		return err
	}
	return e.db.Archives.Add(ctx, e.cfg.Job, name, events)
}
