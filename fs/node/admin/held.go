package admin

// A HeldCredential does not work since a restore or recovery. It is an element of the responses to
// "held.list" and "held.resume".
type HeldCredential struct {
	// Name is user:NAME, key:NAME, token:ID, link:ID or bucket:NAME.
	Name string `json:"name"`
	What string `json:"what"` // for people
}

// ResumeRequest is the request of "held.resume". The response has the resumed credentials.
type ResumeRequest struct {
	Names []string `json:"names,omitempty"`
	All   bool     `json:"all,omitempty"`
}
