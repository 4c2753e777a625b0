package state

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// DefaultTokenTTL is how long a join token is valid by default.
	DefaultTokenTTL = time.Hour
	// MaxTokenTTL is the longest that a join token can be valid.
	MaxTokenTTL = 365 * 24 * time.Hour

	maxTokens = 256
	// tokenRetention is how long an expired token is remembered, so that a node that presents it gets a precise error.
	tokenRetention = 24 * time.Hour

	newTokenRemedy = "make a new one with `vipctl token` on a member"
)

// Reasons for refusing a join token.
var (
	ErrNoToken = errors.New("no such token: it was revoked, was printed without quorum, " +
		"or is from before the cluster secret was rotated; " + newTokenRemedy)
	ErrTokenUsed    = errors.New("the token was used already, and each node needs its own; " + newTokenRemedy)
	ErrTokenExpired = errors.New("the token has expired, by the leader's clock; " + newTokenRemedy)
)

// Token is the record of a join token. It does not contain the token's key, which a host exchanges for the cluster
// secret. All times are by the leader's clock.
type Token struct {
	ID          string    `json:"id"`   // for `vipctl token list` and `vipctl token revoke`
	Hash        string    `json:"hash"` // of the key
	Created     time.Time `json:"created"`
	By          string    `json:"by,omitempty"`
	Expires     time.Time `json:"expires"`
	Once        bool      `json:"once,omitempty"`
	Used        int       `json:"used,omitempty"`         // the number of uses
	LastAttempt string    `json:"last_attempt,omitempty"` // UseToken.Attempt of the latest use
	Revoked     bool      `json:"revoked,omitempty"`
}

// Validate returns the reason why the token cannot be used at the given time, or nil if it can.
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

// SetToken creates, uses or revokes a token. Exactly one field is set.
type SetToken struct {
	Create *CreateToken `json:"create,omitempty"`
	Use    *UseToken    `json:"use,omitempty"`
	Revoke string       `json:"revoke,omitempty"` // the token's ID
}

// CreateToken creates a token.
type CreateToken struct {
	ID   string        `json:"id"`
	Hash string        `json:"hash"`
	TTL  time.Duration `json:"ttl"`
	Once bool          `json:"once,omitempty"`
}

// UseToken records one use of a token.
type UseToken struct {
	Hash string `json:"hash"`
	// Attempt identifies the request. A node that lost the response may repeat it, even with a single-use token, until
	// the token expires or a witness is removed.
	Attempt string `json:"attempt"`
	Node    string `json:"node"` // the name that the joining node claims
}

func (t SetToken) apply(c *change) error {
	switch {
	case c.Trust.Eviction != nil:
		return ErrEvicting
	case t.Create != nil:
		return c.createToken(*t.Create)
	case t.Use != nil:
		return c.useToken(*t.Use)
	}
	c.revokeToken(t.Revoke)
	return nil
}

func (c *change) createToken(create CreateToken) error {
	if create.TTL <= 0 || create.TTL > MaxTokenTTL {
		return fmt.Errorf("%w token: its lifetime must be positive and at most %v", ErrInvalid, MaxTokenTTL)
	}
	if slices.ContainsFunc(c.Trust.Tokens, func(t Token) bool { return t.ID == create.ID }) {
		return nil // a duplicate command
	}
	tokens := slices.DeleteFunc(slices.Clone(c.Trust.Tokens), func(t Token) bool {
		return c.at.Sub(t.Expires) > tokenRetention
	})
	if len(tokens) >= maxTokens {
		tokens = slices.DeleteFunc(tokens, func(t Token) bool { return t.Validate(c.at) != nil })
	}
	if len(tokens) >= maxTokens {
		return fmt.Errorf("%w request: a cluster can have %d unused tokens; see `vipctl token list`", ErrInvalid, maxTokens)
	}
	c.Trust.Tokens = append(tokens, Token{
		ID:      create.ID,
		Hash:    create.Hash,
		Created: c.at,
		By:      c.proposer,
		Expires: c.at.Add(create.TTL),
		Once:    create.Once,
	})
	kind := "reusable"
	if create.Once {
		kind = "single-use"
	}
	c.record(Event{Kind: EventToken, Duration: create.TTL, Reason: kind + " token " + create.ID + " created"})
	return nil
}

func (c *change) useToken(use UseToken) error {
	i := slices.IndexFunc(c.Trust.Tokens, func(t Token) bool { return t.Hash == use.Hash })
	if i < 0 || use.Attempt == "" {
		return ErrNoToken
	}
	token := c.Trust.Tokens[i]
	if token.LastAttempt == use.Attempt {
		token.Once = false // A repeated attempt is not another use.
		return token.Validate(c.at)
	}
	if err := token.Validate(c.at); err != nil {
		return err
	}
	token.Used++
	token.LastAttempt = use.Attempt
	c.replaceToken(i, token)
	c.record(Event{Kind: EventToken, Node: use.Node, Reason: "token " + token.ID + " used"})
	return nil
}

func (c *change) revokeToken(id string) {
	for i, token := range c.Trust.Tokens {
		if token.ID == id && !token.Revoked {
			token.Revoked = true
			c.replaceToken(i, token)
			c.record(Event{Kind: EventToken, Reason: "token " + id + " revoked"})
		}
	}
}

// forgetAttempts keeps all earlier uses of tokens from being repeated.
func (c *change) forgetAttempts() {
	c.Trust.Tokens = slices.Clone(c.Trust.Tokens)
	for i := range c.Trust.Tokens {
		c.Trust.Tokens[i].LastAttempt = ""
	}
}

// replaceToken copies the list before it writes, because the previous state shares it.
func (c *change) replaceToken(i int, token Token) {
	c.Trust.Tokens = slices.Clone(c.Trust.Tokens)
	c.Trust.Tokens[i] = token
}

// IsTokenUsed reports whether a different attempt has used up the token with the given hash.
func (s *State) IsTokenUsed(hash, attempt string) bool {
	return slices.ContainsFunc(s.Trust.Tokens, func(t Token) bool {
		return t.Hash == hash && t.Once && t.Used > 0 && t.LastAttempt != attempt
	})
}

// IsSingleUse reports whether the token with the given hash admits only one node.
func (s *State) IsSingleUse(hash string) bool {
	return slices.ContainsFunc(s.Trust.Tokens, func(t Token) bool { return t.Hash == hash && t.Once })
}

// HasToken reports whether there is a record of the token with the given hash, valid or not.
func (s *State) HasToken(hash string) bool {
	return slices.ContainsFunc(s.Trust.Tokens, func(t Token) bool { return t.Hash == hash })
}
