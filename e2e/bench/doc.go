// Command bench measures vipd and its alternatives, and generates docs/comparison.md and docs/benchmarks.md.
//
//	bench compare [flags]     runs every product through the same faults (make compare)
//	bench benchmark [flags]   measures vipd in more detail, beside keepalived (make bench)
//	bench render              regenerates both pages from the results saved in e2e/bench/results
//
// Run it as root from the root of the repository.
//
// A [product] knows how to configure and operate one program, and a [setting] is a product with particular timing. A
// [cluster] runs a setting in a lab, on hosts that each boot a [machine]: a container with its own processes and disk,
// in which the product uses its default paths. A [trial] injects one [fault] into a healthy cluster while the probe
// watches the virtual IP address (VIP). The [runner] executes trials and collects their [results], from which the pages
// are rendered.
//
// To add a product, implement the interface in a new file, list it in [comparedSettings], and add its package to
// need_compare in .ci/setup.
package main
