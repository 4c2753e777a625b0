package loop

import "iter"

// Parallel calls do for all items concurrently, and yields each item with its result in order of completion. If the
// caller stops iterating, the remaining calls finish in the background.
func Parallel[T, R any](items []T, do func(T) R) iter.Seq2[T, R] {
	type outcome struct {
		item   T
		result R
	}
	return func(yield func(T, R) bool) {
		outcomes := make(chan outcome, len(items))
		for _, item := range items {
			go func() { outcomes <- outcome{item, do(item)} }()
		}
		for range items {
			if o := <-outcomes; !yield(o.item, o.result) {
				return
			}
		}
	}
}
