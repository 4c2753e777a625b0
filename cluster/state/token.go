package state

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Token describes a one-time or time-limited join token, without its key. A node that shows the token's key is given the
// secret.
type Token struct {
	ID          string    `json:"id"`      // for people
	Hash        string    `json:"hash"`    // of the key
	Created     time.Time `json:"created"` // this and the other times are by the leader's clock
	By          string    `json:"by,omitempty"`
	Expires     time.Time `json:"expires"`
	Once        bool      `json:"once,omitempty"`
	Used        int       `json:"used,omitempty"`         // how many times
	LastAttempt string    `json:"last_attempt,omitempty"` // random id of the attempt that used it last
	Revoked     bool      `json:"revoked,omitempty"`
}

// Why a token is refused. A node that shows one learns no more than this.
var (
	ErrNoToken      = errors.New("no such token: it was revoked, or is from before the cluster's secret was rotated; make a new one with `vipctl token --ttl 1h --once` on a member")
	ErrTokenUsed    = errors.New("the token was used already; make a new one with `vipctl token --ttl 1h --once` on a member")
	ErrTokenExpired = errors.New("the token has expired, by the clock of the leader; make a new one with `vipctl token --ttl 1h --once` on a member")
)

const (
	maxTokens = 100
	// tokenRetention is how long an expired token is remembered, so that a node that shows it learns what is wrong.
	tokenRetention = 24 * time.Hour
	// DefaultTokenTTL is how long a token is valid if nobody says otherwise.
	DefaultTokenTTL = time.Hour
	// MaxTokenTTL bounds how long a token is valid.
	MaxTokenTTL = 365 * 24 * time.Hour
)

// SetToken creates, uses or revokes a token. Exactly one field is set.
type SetToken struct {
	Create *CreateToken `json:"create,omitempty"`
	Use    *UseToken    `json:"use,omitempty"`
	Revoke string       `json:"revoke,omitempty"` // ID
}

// CreateToken creates a token.
type CreateToken struct {
	ID   string        `json:"id"`
	Hash string        `json:"hash"`
	TTL  time.Duration `json:"ttl"`
	Once bool          `json:"once,omitempty"`
}

// UseToken uses a token. The same attempt may come twice.
type UseToken struct {
	Hash    string `json:"hash"`
	Attempt string `json:"attempt"`
	Node    string `json:"node"` // name of the joining node, as it says
}

func (t SetToken) apply(c *change) error {
	switch {
	case t.Create != nil:
		return c.createToken(*t.Create)
	case t.Use != nil:
		return c.useToken(*t.Use)
	}
	for i, known := range c.Trust.Tokens {
		if known.ID == t.Revoke && !known.Revoked {
			c.Trust.Tokens = slices.Clone(c.Trust.Tokens)
			c.Trust.Tokens[i].Revoked = true
			c.record(Event{Kind: EventToken, Reason: "token " + t.Revoke + " revoked"})
		}
	}
	return nil
}

func (c *change) createToken(m CreateToken) error {
	if m.TTL <= 0 || m.TTL > MaxTokenTTL {
		return fmt.Errorf("%w token: it must be valid for at most %v", ErrInvalid, MaxTokenTTL)
	}
	if slices.ContainsFunc(c.Trust.Tokens, func(t Token) bool { return t.ID == m.ID }) {
		return nil // the command came twice
	}
	kept := slices.DeleteFunc(slices.Clone(c.Trust.Tokens), func(t Token) bool { return c.at.Sub(t.Expires) > tokenRetention })
	if len(kept) >= maxTokens {
		return fmt.Errorf("%w token: there are %d already; `vipctl token list` shows them", ErrInvalid, len(kept))
	}
	c.Trust.Tokens = append(kept, Token{ID: m.ID, Hash: m.Hash, Created: c.at, By: c.proposer, Expires: c.at.Add(m.TTL), Once: m.Once})
	uses := map[bool]string{true: "for one node", false: "for any number of nodes"}[m.Once]
	c.record(Event{Kind: EventToken, Duration: m.TTL, Reason: "token " + m.ID + " made, " + uses})
	return nil
}

func (c *change) useToken(u UseToken) error {
	i := slices.IndexFunc(c.Trust.Tokens, func(t Token) bool { return t.Hash == u.Hash })
	if i < 0 || u.Attempt == "" {
		return ErrNoToken
	}
	t := c.Trust.Tokens[i]
	switch err := t.Validate(c.at); {
	case t.Used > 0 && t.LastAttempt == u.Attempt && !t.Revoked:
		return nil
	case err != nil:
		return err
	}
	t.Used++
	t.LastAttempt = u.Attempt
	c.Trust.Tokens = slices.Clone(c.Trust.Tokens)
	c.Trust.Tokens[i] = t
	c.record(Event{Kind: EventToken, Node: u.Node, Reason: "asks to join by token " + t.ID})
	return nil
}

// Validate returns why the token is not valid at a time, or nil if it is.
func (t Token) Validate(now time.Time) error {
	switch {
	case t.Revoked:
		return ErrNoToken
	case t.Once && t.Used > 0:
		return ErrTokenUsed
	case !now.Before(t.Expires):
		return ErrTokenExpired
	}
	return nil
}

// IsTokenUsed reports whether another attempt has used up a token.
func (s *State) IsTokenUsed(hash, attempt string) bool {
	return slices.ContainsFunc(s.Trust.Tokens, func(t Token) bool {
		return t.Hash == hash && t.Once && t.Used > 0 && t.LastAttempt != attempt
	})
}

// HasToken reports whether a token is known, valid or not.
func (s *State) HasToken(hash string) bool {
	return slices.ContainsFunc(s.Trust.Tokens, func(t Token) bool { return t.Hash == hash })
}
