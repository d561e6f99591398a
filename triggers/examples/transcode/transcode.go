// Turns each video below In into an MP4 file that browsers play, with a poster image: trip/a.mov
// gives trip/a.mov.mp4 and trip/a.mov.jpg in Out. Both appear together.
//
// It needs a node with ffmpeg:
//
//	apt install ffmpeg
//	wakefs function allow transcode
//
//wake:on ready ${In}/**/*.{mov,MOV,mp4,MP4,m4v,mkv,webm,avi,AVI,mts,MTS,mpg,wmv}
//wake:on attrib ${In}/**
//wake:ignore own
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:allow run ffmpeg
//wake:budget cpu=8h wall=2h memory=2GiB
//wake:concurrency 2
package transcode

import (
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the videos arrive.
	//
	//wake:param folder
	In = "/videos"
	// Where the MP4 files and posters go.
	//
	//wake:param folder
	Out = "/web"
	// The speed of the encoder. A slower one makes smaller files.
	//
	//wake:param oneof=ultrafast,veryfast,medium,slow
	Preset = "veryfast"
)

// Handle transcodes one video.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}

	out := path.Join(Out, strings.TrimPrefix(e.Path, In))
	cmd := c.Command("ffmpeg", "-y", "-v", "error", "-stats", "-i", e.Path,
		// H.264 needs an even width and height. With faststart, playing begins during the download.
		"-vf", "scale=trunc(iw/2)*2:trunc(ih/2)*2", "-pix_fmt", "yuv420p", "-c:v", "libx264", "-preset", Preset,
		"-c:a", "aac", "-movflags", "+faststart", out+".mp4",
		// The poster is a typical one of the first frames. With -update, a % in the name is no
		// pattern.
		"-vf", "scale='min(1280,iw)':-2,thumbnail=30", "-frames:v", "1", "-update", "1", out+".jpg")
	cmd.From = []string{e.Path} // whoever cannot read the video cannot read the results
	err := cmd.Run()
	var exit *wake.ExitError
	if errors.As(err, &exit) && exit.Code > 0 { // ffmpeg would fail again
		c.Log(err)
		return errors.Join(c.RemoveAll(out+".mp4"), c.RemoveAll(out+".jpg"),
			c.Reject(e, "it cannot be converted; the video may be damaged or incomplete"))
	}
	return err
}

func resultsOf(source string) ([]string, error) {
	out := path.Join(Out, strings.TrimPrefix(source, In))
	return []string{out + ".mp4", out + ".jpg"}, nil
}
