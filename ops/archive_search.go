package ops

import "context"

// countMissingArchives shows in a preview that a replay cannot select the events of missing archives.
func (s *selector) countMissingArchives(ctx context.Context) error {
	if len(s.request.Archives) > 0 {
		return nil
	}
	inventory, err := archiveInventory(ctx, s.ops.cfg, s.ops.db)
	for _, a := range inventory.Missing() {
		s.summary.ineligible.addCount("its archive is missing, so the filter could not be applied", a.Events)
	}
	return err
}
