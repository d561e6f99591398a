package filenames

import (
	"slices"
	"strings"
)

// These globs match the absolute paths of incomplete and auxiliary files.
var (
	// Evident matches the names that say what they are.
	Evident = anyOf(temporaryFiles, temporaryFolders)
	// Guessed matches the names that only look random.
	Guessed = anyOf(randomFiles, randomFolders)
	// Temporary matches both.
	Temporary = anyOf(slices.Concat(temporaryFiles, randomFiles), slices.Concat(temporaryFolders, randomFolders))
)

// IsTemporaryGlob reports whether a glob is the Temporary of any release.
func IsTemporaryGlob(glob string) bool {
	return strings.HasPrefix(glob, "/**/{"+eitherCase(temporaryFiles[0])+",")
}

// anyOf returns the glob for some names of files, and for some folders with all that is in them.
func anyOf(files, folders []string) string {
	return "/**/{" + eitherCase(strings.Join(files, ",")+",{"+strings.Join(folders, ",")+"}/**") + "}"
}

// temporaryFiles holds globs of file names; lower-case letters outside classes match either case.
// The first entry must stay first, because IsTemporaryGlob uses it to recognize the exclusions of
// other versions. Users give folders names like some of these, so folders have their own list,
// temporaryFolders.
var temporaryFiles = []string{
	"*.part", "*.filepart", // many; WinSCP
	"*.part-frag*", "*.ytdl", "{*.temp,*.f[0-9][0-9][0-9],*].f[0-9]*}.{mp4,mkv,webm,m4a}", // yt-dlp
	// aria2, FDM, Resilio, µTorrent, qBittorrent, BitComet
	"*.aria2", "*.aria2__temp", "*.fdmdownload", "*.!{sync,ut,qb}", "*.bc!",
	// Nextcloud and ownCloud clients, LibreOffice locks
	"*.~*",
	".in.*", ".pureftpd-upload.*", ".davfs.tmp*", // ProFTPD, lftp; Pure-FTPd; Apache
	".sftpgo-upload.*",                                            // SFTPGo
	"*_exiftool_tmp", "*.[a-z]??_original", "*.[a-z]???_original", // ExifTool
	"*~", "~$*", ".#*", "#*#", // editor backups; Office locks; Emacs
	"*.swp", ".*.sw[a-pxA-PX]", "*.kate-swp", "*___jb_{tmp,old}___", // Vim, Kate, JetBrains
	// GNOME; files removed while open
	".goutputstream-*", ".fuse_hidden*", ".nfs*", ".smbdelete*", ".afpdeleted*",
	// Git; other lock files, such as Cargo.lock, are the user's
	"tmp_{obj,pack,idx,rev}_*", "*.git/**/{*.lock,.tmp-*}",
	"*.{db,db3,sqlite,sqlite3}-{journal,wal,shm}", // SQLite
	// Access, InDesign and AutoCAD locks; AutoCAD autosaves
	"*.{laccdb,idlk,dwl,dwl2,sv$,ac$}",
	// macOS and Windows metadata
	"._*", ".ds_store", "thumbs.db", "desktop.ini", "*:zone.identifier",
}

// randomFiles is like temporaryFiles, for the names that mkstemp(3) and its kin generate.
var randomFiles = []string{
	".*." + strings.Repeat("[a-zA-Z0-9]", 6),                                // rsync
	"[s][e][d]" + random("[A-Z]", "[0-9][a-z]"), "*.[or]" + random("[A-Z]"), // sed -i; patch
	// perl -i; ln -f; strip, ar; zip
	"{XX,[C][u],[s][t],[z][i]}" + random("[a-z][A-Z]", "[0-9A-Za-z][A-Z][a-z]", "[0-9][a-z]"),
	// KDE programs
	"*." + random("[a-z][A-Z]", "[0-9A-Za-z][A-Z][a-z]"),
	// Emacs, gphoto2; Python
	"tmp{,file}" + strings.Repeat("[0-9A-Za-z]", 6), "tmp" + strings.Repeat("[0-9a-z_]", 8),
}

// randomFolders has the same for folders: those of mktemp.
var randomFolders = []string{"tmp." + strings.Repeat("[0-9A-Za-z]", 10)}

// temporaryFolders is like temporaryFiles, but also matches folders and everything in them.
var temporaryFolders = []string{
	// Firefox, Nextcloud, KDE; rclone, Edge; Chrome; Opera; Safari
	"*.part", "*.partial", "*.crdownload", "*.opdownload", "*.download",
	"*.tmp", ".~tmp~", ".rsync-partial", // Office, Syncthing, Unison; rsync
	".fr-" + strings.Repeat("[0-9A-Za-z]", 6),               // GNOME's archives
	"node_modules/.*-" + strings.Repeat("[0-9A-Za-z]", 8),   // npm
	"*.sb-????????-??????", "(a document being saved by *)", // macOS
	".trash-*", ".trashes", "$recycle.bin", "#recycle", "@recycle", // trash folders
	// thumbnails of Synology and QNAP; Syncthing; Dropbox
	"@eadir", ".@__thumb", ".stfolder", ".stversions", ".dropbox.cache",
}

// random returns a glob for six letters and digits, as mkstemp(3) generates them, that contain one
// of the parts. The parts are sequences that do not occur in names that people choose: words,
// optionally followed by numbers.
func random(parts ...string) string {
	const one = "[0-9A-Za-z]"
	var all []string
	for _, part := range parts {
		for before, others := 0, 6-strings.Count(part, "["); before <= others; before++ {
			all = append(all, strings.Repeat(one, before)+part+strings.Repeat(one, others-before))
		}
	}
	return "{" + strings.Join(all, ",") + "}"
}

// eitherCase makes the lower-case letters of a glob match either case, except inside classes.
func eitherCase(glob string) string {
	var out strings.Builder
	class := false
	for _, r := range glob {
		if r == '[' || r == ']' {
			class = r == '['
		}
		if class || r < 'a' || r > 'z' {
			out.WriteRune(r)
		} else {
			out.WriteString("[" + string(r) + strings.ToUpper(string(r)) + "]")
		}
	}
	return out.String()
}
