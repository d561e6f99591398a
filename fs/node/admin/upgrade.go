package admin

// Format is the state of the metadata's format.
type Format struct {
	Newest int `json:"newest"` // the newest format that the leader's release knows
	// State is FormatOld, FormatUpgrading or FormatNewest.
	State string `json:"state"`
}

// The states of a Format. Only a leader of release 0.10.0 reports the first two.
const (
	FormatOld       = "old"
	FormatUpgrading = "upgrading"
	FormatNewest    = "newest"
)

// UpgradeRequest is the request of the call "upgrade", whose response is a Format.
type UpgradeRequest struct {
	// Check only verifies that the upgrade is possible.
	Check bool `json:"check,omitempty"`
}
