package fs

// A Bar says why the functions of a user are disabled. It is empty if they are not.
type Bar string

// The reasons, which are states of the user's account.
const (
	OwnerSuspended Bar = "suspended"
	OwnerRemoved   Bar = "removed"
	OwnerReadOnly  Bar = "read-only" // she is a viewer
)

// Advice says how a function can run again.
func (b Bar) Advice() string {
	const otherwise = ", give the script to another user with chown, or remove the function"
	switch b {
	case OwnerSuspended:
		return "resume the account" + otherwise
	case OwnerReadOnly:
		return "give the account another role than viewer" + otherwise
	}
	return "give the script and its folder to another user with chown, or remove the function"
}
