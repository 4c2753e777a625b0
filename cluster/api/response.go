package api

import (
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// line is one JSON line of a response. The last line has a Result or an Error.
type line struct {
	Progress string        `json:"progress,omitempty"`
	Error    string        `json:"error,omitempty"`
	Problems spec.Errors   `json:"problems,omitempty"` // the details of Error, if a specification is invalid
	Removal  *RemovalError `json:"removal,omitempty"`  // the details of Error, if it has that type
	Event    *state.Event  `json:"event,omitempty"`
	Missed   bool          `json:"missed,omitempty"` // older events were deleted before they could be sent
	Result   any           `json:"result,omitempty"`
}

// response writes the lines of one response. It is safe for concurrent use, because handlers may report progress from
// several goroutines.
type response struct {
	mu sync.Mutex
	w  http.ResponseWriter
}

// writeLine sends one line. It returns an error if the client has disconnected or does not read.
func (r *response) writeLine(l line) error {
	data, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return r.write(append(data, '\n'))
}

func (r *response) write(data []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	controller := http.NewResponseController(r.w)
	_ = controller.SetWriteDeadline(time.Now().Add(writeTimeout))
	defer func() { _ = controller.SetWriteDeadline(time.Time{}) }()
	if _, err := r.w.Write(data); err != nil {
		return err
	}
	return controller.Flush()
}
