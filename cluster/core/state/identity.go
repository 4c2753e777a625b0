package state

// Identity identifies the local node, its data directory and the running daemon process.
type Identity struct {
	Node        string // the node's name
	DataDirID   string // the random ID of its data directory
	Incarnation string // the random ID of this daemon process
	Gossip      string // see [Node]
	Address     string // see [Node]
}

// EntryIn returns this node's entry in view. It returns nil if there is none, or if the entry belongs to another data
// directory.
func (i Identity) EntryIn(view *State) *Node { return view.Member(i.Node, i.DataDirID) }

// IsRegisteredIn reports whether view names this process as the node's daemon. Such a view is newer than the start of
// the process.
func (i Identity) IsRegisteredIn(view *State) bool {
	entry := i.EntryIn(view)
	return entry != nil && entry.Incarnation == i.Incarnation
}

// MustBeAdmitted reports whether entry names another data directory or address than this node has. In that case the
// node may be running on a copy of the member's data, and the leader has to admit it again.
func (i Identity) MustBeAdmitted(entry *Node) bool {
	return entry.DataDirID != i.DataDirID || !entry.IsAt(Node{Gossip: i.Gossip, Address: i.Address})
}
