// Package install puts a function into /triggers, changes it there, and says beforehand what it
// will be allowed to do. The commands install, upgrade, set and apply and the console share it.
//
// An installation is a folder: the function's files, its values in NAME.params, and a [Lock] in
// NAME.lock that says where the files came from. Nothing else is stored.
//
// [Decide] turns a [Request] and what is there already into a [Plan], without any I/O. An
// [Installer] does that in a speculation with its user's rights, writes the files, and commits it
// all as one transaction. So nobody sees half of an installation, a crash leaves nothing behind,
// and a concurrent change makes the transaction fail instead of being lost. The deployer then makes
// the files live as it does any others.
//
// A review takes two requests. The first has DryRun, and its Plan has a Token. The second names
// that token, and is refused if its plan would be another.
package install
