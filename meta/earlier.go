package meta

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// This file has the reads that find a stripe's data in an earlier Image, from before it was moved.

// Use is an extent that refers to a stripe.
type Use = state.Use

// UsesOf is state.UsesOf.
func (t Term) UsesOf(id fs.StripeID) ([]Use, error) {
	return readInTerm(t, func(r kv.Reader) ([]Use, error) { return state.UsesOf(r, id) })
}

// Note returns the value stored by fs.PutNote, or nil.
func (m *Image) Note(name string) ([]byte, error) { return state.Note(m.store, name) }

// UsesOf is state.UsesOf.
func (m *Image) UsesOf(id fs.StripeID) ([]Use, error) { return state.UsesOf(m.store, id) }

// FindEarlier is state.FindEarlier, for a use of a later state.
func (m *Image) FindEarlier(u *Use) ([]fs.Extent, error) { return state.FindEarlier(m.store, u) }

// Stripe returns one record. Errors: KindNotFound.
func (m *Image) Stripe(id fs.StripeID) (fs.Stripe, error) { return state.GetStripe(m.store, id) }
