package loop

// Fatal takes the first error that ends a node's membership. Parts report what they cannot go on with, and run until they are stopped.
type Fatal chan error

// NewFatal returns a Fatal without an error.
func NewFatal() Fatal { return make(Fatal, 1) }

// Report ends the membership with an error. Only the first one counts.
func (f Fatal) Report(err error) {
	select {
	case f <- err:
	default:
	}
}
