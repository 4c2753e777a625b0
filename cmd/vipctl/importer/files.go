package importer

import "slices"

// File is a generated file that must be installed on one node or on all.
type File struct {
	Node string `json:"node,omitempty"` // empty for all nodes
	Name string `json:"name,omitempty"`
	Text string `json:"text"`
}

// collapseIdentical collapses identical per-node files into one file for all nodes.
func collapseIdentical(files []File) []File {
	if len(files) == 0 || slices.ContainsFunc(files, func(f File) bool { return f.Text != files[0].Text }) {
		return files
	}
	return []File{{Name: files[0].Name, Text: files[0].Text}}
}
