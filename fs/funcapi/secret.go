package funcapi

import "time"

// SecretInfo describes a secret without its value.
type SecretInfo struct {
	Name  string    `json:"name"`
	Owner uint32    `json:"owner"` // uid whose functions may read it, besides root's
	Set   time.Time `json:"set"`
}
