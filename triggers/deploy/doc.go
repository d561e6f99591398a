// Package deploy makes the scripts in /triggers live: it parses, checks and registers them.
//
// A Deployer follows that folder, and a Publisher copies a folder of the host into it. A version's
// source is registered by a Tx, so a rollback only moves a pointer. The Deployer acts on a refusal,
// a missing script (missing.go) or a directory only after 50 ms without a change. A function whose
// script is deleted goes on until then, since an editor may be replacing it.
//
// A scan of the folder (scan.go) and the deployment of one script (deployment.go) each have three
// parts: plan finds out what is to be done, run does it, and settle reports the result.
//
// The package changes registrations and the files below /triggers. It changes a function's queue
// only to catch up with a save, and when the function changes its name (rename.go) or its owner, or
// ends. It reaches the dispatcher only through the interface Dispatcher.
package deploy
