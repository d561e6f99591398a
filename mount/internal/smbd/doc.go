// Package smbd has what a mount knows about Samba's server, whose close of a file does not mean
// that the client has finished it.
//
// Samba has one process for each client. When the connection ends, that process closes its socket,
// and then the files that the client has left open (exit_server_common in
// source3/smbd/server_exit.c). So [IsConnected] tells a broken copy from a whole one during a
// close.
//
// Some clients, such as Finder, close an empty file and open it again for its content.
// [Placeholders] keeps such files open in between. Others, such as rclone, come back to set a
// file's time, so it keeps each written file for a moment too.
package smbd
