// Package wakerclone lets a function list, copy and rename the files of an SMB, SFTP, WebDAV or S3
// server, or read a folder of the node. It runs rclone 1.60 or later. The samples fetch and deliver
// use it, and docs/FETCHING.md describes them. A function needs these directives:
//
//	//wake:allow write STATE
//	//wake:allow run rclone
//	//wake:allow tcp HOST:PORT
//	//wake:secret NAME
//	//wake:concurrency 1
//
// Its handler passes each event to [Server.Run], which deals with a server that is down, and with
// one that refuses the login. A function with batches uses [Server.RunBatch], and may have a higher
// concurrency.
//
// The package translates no names, but a server may fold their case, or list a file under another
// name. So use [Remote.Lookup], and not a listing, to learn whether a file exists. The password is
// in rclone's environment, and not on its command line.
package wakerclone
