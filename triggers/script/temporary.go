package script

import (
	"slices"
	"strings"
	"sync"

	"github.com/bmatcuk/doublestar/v4"

	pathglob "github.com/wakefs/wakefs/fs/glob"
)

// Temporary is the exclusion that !temporary stands for in a //wake:on directive. It matches the
// names that programs use for incomplete files and for auxiliary files next to a user's own. A file
// that is later renamed to its final name arrives under that name.
var Temporary = anyOf(slices.Concat(temporaryFiles, randomFiles), slices.Concat(temporaryFolders, randomFolders))

// Guessed matches those names of Temporary that only look random. A person is told of such a file
// if it stays.
var Guessed = anyOf(randomFiles, randomFolders)

// Doubtful matches the temporary names of Excel and nginx, which devices also give to the files
// that they number. Under !temporary, the events of these names wait to see if they stay.
var Doubtful = "/**/{" + strings.Repeat("[0-9a-fA-F]", 6) + "00,*.*.000" + strings.Repeat("[0-9]", 7) + "}"

// evident matches the names of Temporary that say what they are.
var evident = anyOf(temporaryFiles, temporaryFolders)

// IsTemporary reports whether !temporary excludes a path.
func IsTemporary(path string) bool { return temporary().Matches(path) }

var temporary = sync.OnceValue(func() pathglob.Set { return pathglob.Compile(Temporary) })

// IsEvidentlyTemporary is like IsTemporary, but ignores the names that only look random.
func IsEvidentlyTemporary(path string) bool { return doublestar.MatchUnvalidated(evident, path) }

// anyOf returns the glob for some names of files, and for some folders with all that is in them.
func anyOf(files, folders []string) string {
	return "/**/{" + eitherCase(strings.Join(files, ",")+",{"+strings.Join(folders, ",")+"}/**") + "}"
}

// wordTemporary is the exclusion's name in a directive.
const wordTemporary = "temporary"

// temporaryFiles holds globs of file names; lower-case letters outside classes match either case.
// The first entry must stay first, because ExclusionText uses it to recognize the exclusions of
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

// ExclusionText returns a rule's exclusion as written in a directive, without the exclamation mark.
func ExclusionText(glob string) string {
	if strings.HasPrefix(glob, "/**/{"+eitherCase(temporaryFiles[0])+",") {
		return wordTemporary
	}
	return glob
}
