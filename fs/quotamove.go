package fs

// MaxCarried is how many entries a directory may take along when a Rename moves it to other quotas,
// or out of a Domain. All writers wait while the metadata counts them.
const MaxCarried = 10_000
