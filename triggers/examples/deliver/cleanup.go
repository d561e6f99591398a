package deliver

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"path"
)

// maxLeftovers is how many hidden folders may stay on a server that refuses their removal.
const maxLeftovers = 20

// cleanUp is step 3. It also names the next hidden folder, before anything is put there.
func (c *call) cleanUp() error {
	if c.at.Spent != "" {
		err := c.remote.RemoveAll(c.at.Spent)
		if errors.Is(err, fs.ErrPermission) {
			c.Logf("%q stays on the server: %v", c.at.Spent, err)
			err = c.WriteFile(leftoverFile(c.at.Spent), []byte(c.at.Spent))
		}
		if err != nil {
			return err
		}
	}
	c.at.Spent = ""
	c.at.Hidden = ".wakefs-" + rand.Text() + ".part"
	return nil
}

func (c *call) hiddenFolder() string { return path.Join(cmp.Or(Temp, To), c.at.Hidden) }

// removeBrokenUploads removes the hidden folder of uploads that have not ended. Their files may
// have been taken back, so that no further batch would remove the folder.
func (c *call) removeBrokenUploads() error {
	if c.at.Begun == "" {
		return nil
	}

	if c.at.Account == accountID() {
		c.at.Spent = c.at.Begun
	} else {
		c.Logf("%q may stay on the previous server, %s; have it removed", c.at.Begun, c.at.Account)
	}
	c.at.Begun, c.at.Account = "", ""
	return c.cleanUp()
}

func leftoverFile(leftover string) string { return State + "/leftovers/" + path.Base(leftover) }

// leftovers returns the paths of the hidden folders that have stayed on the server.
func (c *call) leftovers() (folders []string, err error) {
	notes, err := c.entriesOf(State + "/leftovers")
	for _, note := range notes {
		folder, err := c.ReadFile(leftoverFile(note.Name()))
		if err != nil {
			return nil, err
		}
		folders = append(folders, string(folder))
	}
	return folders, err
}

// removeLeftovers tries the leftovers again, until the server refuses one.
func (c *call) removeLeftovers() error {
	folders, err := c.leftovers()
	for _, folder := range folders {
		err := c.remote.RemoveAll(folder)
		if errors.Is(err, fs.ErrPermission) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := c.Remove(leftoverFile(folder)); err != nil {
			return err
		}
	}
	return err
}
