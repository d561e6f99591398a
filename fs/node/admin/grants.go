package admin

import "time"

// A GrantKind says what a Grant allows. Each has a flag of `wakefs up` as its counterpart.
type GrantKind string

// The kinds of grants, with their values.
const (
	GrantRun      GrantKind = "run"       // NAME or NAME=FILE
	GrantPath     GrantKind = "path"      // a path of the machine
	GrantRunFiles GrantKind = "run-files" // none
	GrantLoopback GrantKind = "loopback"  // none
	GrantScratch  GrantKind = "scratch"   // a directory of the machine
	GrantHTTP     GrantKind = "http"      // a URL prefix
	GrantTCP      GrantKind = "tcp"       // HOST:PORT
)

type (
	// A Right is one thing that a node can allow the functions that declare it.
	Right struct {
		Kind   GrantKind `json:"kind"`
		Value  string    `json:"value,omitempty"`
		Target string    `json:"target,omitempty"` // of a path, without symbolic links
		User   uint32    `json:"user,omitempty"`   // whose functions may declare a path, besides root's
	}
	// A Grant is a Right that `wakefs function allow` has given on a node.
	Grant struct {
		Right
		Function string    `json:"function"` // for which it was given
		By       string    `json:"by"`
		Time     time.Time `json:"time"`
		Problem  string    `json:"problem,omitempty"` // why it has no effect at present
	}
	// GrantRequest is the request of the calls about grants.
	GrantRequest struct {
		Function string  `json:"function"`
		Scratch  string  `json:"scratch,omitempty"` // for "grant.plan": a directory for GrantScratch
		Rights   []Right `json:"rights,omitempty"`  // for "grant.add"
	}
	// GrantPlan is the response to "grant.plan". It covers what the live version of a function asks
	// for beyond the node's flags.
	GrantPlan struct {
		Function   Function `json:"function"`
		New        []Right  `json:"new,omitempty"`
		Held       []Right  `json:"held,omitempty"`       // granted already, for any function
		Impossible []Grant  `json:"impossible,omitempty"` // each with its Problem
		// Elsewhere names the other nodes that lack some of it, or may.
		Elsewhere []string `json:"elsewhere,omitempty"`
	}
	// Revoked is the response to "grant.revoke".
	Revoked struct {
		Removed []Right `json:"removed"`
		// Kept has what still gives some of those rights. A flag has no Function.
		Kept []Grant `json:"kept,omitempty"`
		// Elsewhere names the other nodes that have grants for the function, or may.
		Elsewhere []string `json:"elsewhere,omitempty"`
	}
)
