// Package condition represents the problems of a cluster as values.
//
// A component that detects a problem returns a [Condition] with a stable [Code]. It does not word the problem: one
// table (table.go) maps each code to its severity, message and remedy. `vipctl status`, the web page, the metric
// vipd_condition and docs/troubleshooting.md are all derived from that table, so a new kind of problem takes one row
// and one call.
//
// The package imports only the standard library, so any component can use it.
package condition

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Code identifies a kind of problem. Codes are stable: alerts and scripts depend on them.
type Code string

// Severity says how urgent a condition is.
type Severity string

const (
	// Critical means that clients are affected now, or that this node cannot tell whether they are.
	Critical Severity = "critical"
	// Warning means that clients are served, but redundancy or a guarantee is reduced.
	Warning Severity = "warning"
	// Info is worth knowing and needs no action. It does not change the exit code of `vipctl status`.
	Info Severity = "info"
)

// Compare orders severities from the most urgent to the least urgent.
func (s Severity) Compare(other Severity) int {
	order := []Severity{Critical, Warning, Info}
	return cmp.Compare(slices.Index(order, s), slices.Index(order, other))
}

// Condition is one problem that exists now. Create it with [OfCluster], [OfNode] or [OfGroup].
type Condition struct {
	Code     Code     `json:"code"`
	Severity Severity `json:"severity"`
	// Subject is the name of the affected group or node. It is empty if the whole cluster is affected.
	Subject string `json:"subject,omitempty"`
	// Node is the node that has the problem. It equals Subject in a condition of a node, and may be empty otherwise.
	Node string `json:"node,omitempty"`
	// Since is when the problem began. A component that does not know leaves it zero, and a [Tracker] fills it in.
	Since time.Time `json:"since,omitzero"`
	// Detail has the facts of this occurrence, such as an address or an error message. It continues the message
	// after a colon, so it starts in lower case and has no final period.
	Detail string `json:"detail,omitempty"`
	// Consequences are the conditions that follow from this one, and end with it. Only a status sets them.
	Consequences List `json:"consequences,omitempty"`
}

// OfCluster returns a condition of the whole cluster.
func OfCluster(code Code, detail string) Condition {
	return Condition{Code: code, Severity: code.Definition().Severity, Detail: detail}
}

// OfNode returns a condition of a node.
func OfNode(code Code, node, detail string) Condition {
	return Condition{Code: code, Severity: code.Definition().Severity, Subject: node, Node: node, Detail: detail}
}

// OfGroup returns a condition of a group on a node. node is empty if no particular node is involved.
func OfGroup(code Code, group, node, detail string) Condition {
	return Condition{Code: code, Severity: code.Definition().Severity, Subject: group, Node: node, Detail: detail}
}

// StartedAt returns a copy of c that began at the given time.
func (c Condition) StartedAt(since time.Time) Condition {
	c.Since = since
	return c
}

// Message says what is wrong, including the detail. It has no final period.
func (c Condition) Message() string {
	message := c.expand(c.Code.Definition().Message)
	if c.Detail == "" {
		return message
	}
	return message + ": " + c.Detail
}

// Remedy says what an operator should do, in whole sentences. Commands are in backquotes.
func (c Condition) Remedy() string {
	return c.expand(c.Code.Definition().Remedy)
}

func (c Condition) expand(template string) string {
	return strings.NewReplacer("{group}", c.Subject, "{node}", c.Node).Replace(template)
}
