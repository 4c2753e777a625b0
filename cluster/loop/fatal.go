package loop

// Fatal carries the first error that a component cannot recover from. The component keeps running after it has reported
// the error, so that the receiver can shut the node down in a safe order.
type Fatal chan error

// NewFatal returns an empty Fatal.
func NewFatal() Fatal { return make(Fatal, 1) }

// Report delivers err, unless another error is already waiting. It does not block.
func (f Fatal) Report(err error) {
	select {
	case f <- err:
	default:
	}
}
