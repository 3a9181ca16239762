package readahead

import "golang.org/x/sync/errgroup"

// Parallel is the number of reads that All performs at a time.
const Parallel = 16

// All reads each item, several at a time. The results and errors are in the order of the items.
func All[T, R any](items []T, read func(T) (R, error)) ([]R, []error) {
	results, errs := make([]R, len(items)), make([]error, len(items))
	var group errgroup.Group
	group.SetLimit(Parallel)
	for i, item := range items {
		group.Go(func() error {
			results[i], errs[i] = read(item)
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	return results, errs
}
