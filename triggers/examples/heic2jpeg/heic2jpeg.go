// Puts a JPEG copy next to each HEIC photo below In: a.heic gets a.heic.jpg, with the same EXIF
// data. A file with several images gets a.heic-1.jpg, a.heic-2.jpg and so on.
//
// It needs a node with libheif's converter:
//
//	apt install libheif-examples
//	wakefs function allow heic2jpeg
//
//wake:on ready ${In}/**/*.{heic,HEIC,heif,HEIF}
//wake:on attrib ${In}/**
//wake:allow write ${In}
//wake:allow run heif-convert
package heic2jpeg

import (
	"errors"
	"strconv"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the photos arrive.
	//
	//wake:param folder
	In = "/photos"
	// The quality of the JPEG copies, from 0 to 100.
	//
	//wake:param
	Quality = 90
)

// Handle converts one photo.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: In, Of: func(source string) ([]string, error) { return resultsOf(c, source) }})
	}

	cmd := c.Command("heif-convert", "-q", strconv.Itoa(Quality), e.Path, e.Path+".jpg")
	cmd.Paths = []string{e.Path + "-%d.jpg"} // so that it can replace earlier results
	cmd.From = []string{e.Path}              // whoever cannot read the photo cannot read the copy
	err := cmd.Run()
	var exit *wake.ExitError
	if errors.As(err, &exit) && exit.Code > 0 { // the converter would fail again
		c.Log(err)
		return errors.Join(removeResults(c, e.Path), c.Reject(e, "it cannot be read as a HEIC photo; save it as JPEG"))
	}
	return err
}

// removeResults removes what the converter has begun, and the copies of an earlier content.
func removeResults(c *wake.Context, source string) error {
	results, err := resultsOf(c, source)
	for _, result := range results {
		err = errors.Join(err, c.RemoveAll(result))
	}
	return err
}

func resultsOf(c *wake.Context, source string) ([]string, error) {
	results := []string{source + ".jpg"}
	for n := 1; c.Exists(source + "-" + strconv.Itoa(n) + ".jpg"); n++ {
		results = append(results, source+"-"+strconv.Itoa(n)+".jpg")
	}
	return results, nil
}
