// Reads the text in each scanned image below In: a.png gives a.png.txt in Out.
//
// It needs a node with tesseract:
//
//	apt install tesseract-ocr
//	wakefs function allow ocr
//
//wake:on ready ${In}/**/*.{png,PNG,jpg,JPG,jpeg,JPEG,tif,TIF,tiff,TIFF,bmp,webp}
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:allow run tesseract
package ocr

import (
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the images arrive.
	//
	//wake:param folder
	In = "/scans"
	// Where their text goes.
	//
	//wake:param folder
	Out = "/text/scans"
	// The languages, as in eng+deu. Each needs its package, such as tesseract-ocr-deu.
	//
	//wake:param
	Languages = "eng"
)

// Handle reads one image.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}

	out := path.Join(Out, strings.TrimPrefix(e.Path, In)+".txt")
	text, err := c.CreateFrom(out, e.Path)
	if err != nil {
		return err
	}
	cmd := c.Command("tesseract", e.Path, "stdout", "-l", Languages)
	cmd.Env = []string{"OMP_THREAD_LIMIT=1"} // several calls at once use the CPUs better
	cmd.Stdout = text
	err = cmd.Run()
	var exit *wake.ExitError
	if errors.As(err, &exit) && exit.Code > 0 { // tesseract would fail again
		c.Log(err)
		return errors.Join(text.Close(), c.Remove(out),
			c.Reject(e, "its text cannot be read; the image may be damaged, so scan it again"))
	}
	return errors.Join(err, text.Close())
}

func resultsOf(source string) ([]string, error) {
	return []string{path.Join(Out, strings.TrimPrefix(source, In)+".txt")}, nil
}
