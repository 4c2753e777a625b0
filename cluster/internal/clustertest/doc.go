// Package clustertest provides assertions, replicated states, Raft nodes and fakes for the tests of a node's
// components.
package clustertest
