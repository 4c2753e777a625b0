package state

import "time"

// Pause describes a suspension of automatic moves by an operator. Package placement defines which moves still happen.
type Pause struct {
	Since time.Time `json:"since"`
	// By is the user who requested the pause, or the node that received the request if the user is unknown.
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Until is when the leader ends the pause, by its wall clock. It is zero if the pause lasts until `vipctl resume`.
	Until time.Time `json:"until,omitzero"`
}

// Over reports whether the pause has expired. It returns false for a nil Pause.
func (p *Pause) Over(now time.Time) bool {
	return p != nil && !p.Until.IsZero() && !now.Before(p.Until)
}

// SetPause starts, updates or ends a pause.
type SetPause struct {
	On     bool   `json:"on"`
	Reason string `json:"reason,omitempty"`
	// For limits the pause. 0 means no limit.
	For time.Duration `json:"for,omitempty"`
}

func (p SetPause) apply(c *change) error {
	if !p.On {
		if c.Paused != nil {
			c.record(Event{Kind: EventResumed})
		}
		c.Paused = nil
		return nil
	}
	next := Pause{Since: c.at, By: c.proposer, Reason: p.Reason}
	if c.Paused != nil {
		next.Since = c.Paused.Since
	}
	if p.For > 0 {
		next.Until = c.at.Add(p.For)
	}
	if c.by != nil {
		next.By = c.by.String()
	}
	c.record(Event{Kind: EventPaused, Duration: p.For, Reason: p.Reason})
	c.Paused = &next
	return nil
}
