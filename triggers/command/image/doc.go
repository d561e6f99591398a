// Package image unpacks the archives of container images, and keeps them on a node's disk.
//
// An archive is untrusted. Its layers are applied to a tree in memory, and files get their names on
// the disk last, so no link of an image is ever followed on the machine.
//
//   - unpack.go: the entry points; archive.go, streams.go, layers.go: the one pass over an archive
//   - manifest.go: choosing its image; tree.go: applying the layers; output.go: writing the files
//   - cache.go: the unpacked images of a node; cacheroom.go: how much of the disk they may take
//   - config.go: how an image runs; user.go: the IDs and the home folder of its USER
package image
