// Command bench measures vipd beside keepalived and Pacemaker, and generates docs/measurements.md.
//
//	bench run [flags]   measures one product at a time (make bench)
//	bench render        regenerates the pages from the results saved in e2e/bench/results.json
//
// Run it as root from the root of the repository.
//
// A [product] knows how to configure and operate one program, and a [setting] is a product with particular timing. A
// [cluster] runs a setting in a lab, on hosts that each boot a [machine]: a container with its own processes and disk,
// in which the product uses its default paths. A [trial] injects one [fault] into a healthy cluster while the probe
// watches the virtual IP address (VIP). The [plan] says which settings meet which faults. The [runner] executes the trials and
// collects their [results], from which the pages are rendered.
package main
