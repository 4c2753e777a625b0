// Package migrate translates the data directories and backups of earlier releases, so that no other package has to know their
// layouts. README.md describes the method.
//
// The releases are named by their commits, because their markers do not tell them apart:
//
//	release   directory  backup  what differs from today
//	8ae3155   1          1       log entries and snapshots, with epochs and pending releases; the checksum of an entry
//	dd323a0d  2          1       log entries and snapshots; the certificate of a witness
//	a21341d7  2          1       the specification has no signature
//	76ef2cd0  2          1       nothing
//
// All but the last also had other default ports.
package migrate
