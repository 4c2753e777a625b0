package lease

import "context"

// onEach calls handle for every signal until ctx ends.
func onEach(ctx context.Context, signals <-chan struct{}, handle func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			handle()
		}
	}
}
