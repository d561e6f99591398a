package deliver

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// renameAll is step 2 if the files and the witness are all there. Otherwise it changes nothing. Its
// requests share the login of one remote control of rclone, which only the sandbox can reach.
const renameAll = `from=$1 to=$2 witness=$3 mark=$4
{ cat; echo; } >/tmp/files
echo "$witness" | cat /tmp/files - >/tmp/all
rclone rcd --rc-no-auth &
trap "rm -f /tmp/files /tmp/all /tmp/reply; kill -9 $!; wait $! 2>/dev/null" EXIT
until rclone rc rc/noop >/dev/null 2>&1; do kill -0 $! || exit; done

request() { rclone rc --stats 1s "$@" >/tmp/reply || exit; }
request operations/list "fs=$from" remote= 'opt={"recurse":true,"filesOnly":true}' \
	'_filter={"FilesFromRaw":["/tmp/all"]}' '_config={"NoTraverse":true}'
[ "$(grep -c '^[[:space:]]*"Path":' /tmp/reply)" = "$(wc -l </tmp/all)" ] || exit 0
request operations/movefile "srcFs=$from" "srcRemote=$witness" "dstFs=$from" "dstRemote=$mark/$witness"
echo begun
request sync/move "srcFs=$from" "dstFs=$to" '_filter={"FilesFromRaw":["/tmp/files"]}' \
	'_config={"NoTraverse":true,"IgnoreExisting":true,"CheckFirst":true,"ServerSideAcrossConfigs":true}'`

// publishAtOnce saves two logins at an SFTP server, if the batch is as its upload has left it. It
// reports whether the step is over.
func (c *call) publishAtOnce() (bool, error) {
	batch := c.at.Batch
	failed, err := c.remote.MoveBy(renameAll, c.at.Uploaded, namesOf(batch), To, c.at.Hidden, c.markFolder())
	if failed == nil || err != nil {
		return false, err
	}
	if Taken == "replace" {
		if err := c.replaceTaken(failed); err != nil {
			return false, err
		}
	}
	if failed, err = c.explain(failed, false); err != nil {
		return false, err
	}

	c.endBatch()
	return true, c.settle(batch, failed)
}

// replaceTaken renames the files again that a move has passed over, and updates failed.
func (c *call) replaceTaken(failed wakerclone.Failures) error {
	var taken []string
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		if failed[name] == wakerclone.ErrPassedOver {
			taken = append(taken, name)
			delete(failed, name)
		}
	}
	unmoved, err := c.remote.Move(c.at.Uploaded, taken, To, true)
	maps.Copy(failed, unmoved)
	return err
}
