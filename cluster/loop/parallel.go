package loop

import "iter"

// Parallel calls do with all items at the same time, and yields each with its result, in the order in which they are done.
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
