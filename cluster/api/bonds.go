package api

import (
	"time"

	"vipd/bond"
)

// BondsRequest asks for the state of this host's links.
type BondsRequest struct {
	Name string `json:"name,omitempty"` // one link, with its history; empty for all links
}

// Bonds contains the bonds and teams of one host, and its other links that carry virtual IPs.
type Bonds struct {
	Node  string       `json:"node"`
	Bonds []BondStatus `json:"bonds"`
}

// BondStatus is the state of one link.
type BondStatus struct {
	bond.Status
	InFile bool `json:"in_node_file"`
	Usable int  `json:"usable"` // the number of members that can carry traffic
	// Problem is the reason why a bond differs from the node file.
	Problem string `json:"problem,omitempty"`
	// Ineligible is the reason why this node should hold no address on the link.
	Ineligible string           `json:"ineligible,omitempty"`
	Groups     []string         `json:"groups"`   // with addresses on the link or on a VLAN above it
	Findings   []bond.Finding   `json:"findings"` // the most severe first
	Events     []bond.LinkEvent `json:"events,omitempty"`
}

// BondPlanRequest asks for the changes that BondApplyRequest would make.
type BondPlanRequest struct{}

// BondPlan contains the planned or executed changes of the node file's bonds.
type BondPlan struct {
	Bonds []bond.PlannedBond `json:"bonds"`
}

// BondApplyRequest changes the bonds according to the current node file.
type BondApplyRequest struct {
	// ConfirmWithin is how long the node has to regain its quorum before the change is rolled back. Zero disables
	// the rollback.
	ConfirmWithin time.Duration `json:"confirm_within,omitempty"`
}

// BondFailoverRequest makes a member of a bond the active one.
type BondFailoverRequest struct {
	Bond   string `json:"bond"`
	Member string `json:"member"`
}

// ReloadRequest makes the daemon read its node file again.
type ReloadRequest struct{}

// Reloaded lists the changes that a reload found in the node file.
type Reloaded struct {
	File    string       `json:"file"`
	Changes []FileChange `json:"changes"`
}

// FileChange is a key in the node file whose value differs from the daemon's.
type FileChange struct {
	Key    string `json:"key"`
	Before string `json:"before"` // empty if the key was not set
	After  string `json:"after"`
	// Live means that the change has taken effect. Otherwise it requires a restart.
	Live bool `json:"live"`
	// Note contains additional information, such as the executed steps.
	Note string `json:"note,omitempty"`
}
