// The function through which a user acts. A request has a verb and its arguments, one on each line.
// The reply is appended, so that a call which takes effect twice shows. Any other file that
// wakes the function gets an empty reply.
//
//wake:on arrive /requests/USER/*
//wake:allow run sh
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	if !strings.HasPrefix(e.Path, "/requests/") {
		return appendTo(c, "/replies/"+e.Name, "")
	}
	request, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	words := strings.Split(string(request), "\n")
	output, err := do(c, words[0], words[1], words[2])
	status := "ok"
	if err != nil {
		status = "failed"
	}
	var exit *wake.ExitError
	if err != nil && !errors.As(err, &exit) {
		output += err.Error()
	}
	if errors.Is(err, wake.ErrQuota) {
		output += " (quota exceeded)"
	}
	return appendTo(c, "/replies/"+e.Name, status+"\n"+output+"\nend of reply\n")
}

func do(c *wake.Context, verb, p, arg string) (string, error) {
	switch verb {
	case "read":
		b, err := c.ReadFile(p)
		return string(b), err
	case "list":
		entries, err := c.ReadDir(p)
		output := ""
		for _, e := range entries {
			output += e.Name() + "\n"
		}
		return output, err
	case "write":
		return "", c.WriteFile(p, []byte(arg))
	case "append":
		return "", appendTo(c, p, arg)
	case "mkdir":
		return "", c.MkdirAll(p)
	case "remove":
		return "", c.RemoveAll(p)
	case "rename":
		return "", c.Rename(p, arg)
	case "move-and-write":
		if err := c.Rename(p, arg); err != nil {
			return "", err
		}
		return "", c.WriteFile(arg+"/f", nil)
	case "link":
		return "", c.Link(p, arg)
	case "chmod":
		mode, err := strconv.ParseUint(arg, 8, 32)
		return "", errors.Join(err, c.Chmod(p, fs.FileMode(mode)))
	case "copy":
		_, err := c.Copy(p, arg)
		return "", err
	case "convert":
		b, err := c.ReadFile(p)
		if err != nil {
			return "", err
		}
		return "", c.WriteFile(arg, b)
	case "stream": // the result is open before its source
		w, err := c.Create(arg)
		if err != nil {
			return "", err
		}
		b, err := c.ReadFile(p)
		w.Write(b)
		return "", errors.Join(err, w.Close())
	case "collect":
		b, err := c.ReadFile(p)
		if err != nil {
			return "", err
		}
		return "", appendTo(c, arg, string(b))
	case "cat":
		return "", c.Command("sh", "-c", `cat "$0" >>"$1"`, p, arg).Run()
	case "mv":
		return "", c.Command("sh", "-c", `mv -fT "$0" "$1"`, p, arg).Run()
	case "join":
		return "", c.WriteFileFrom(arg, nil, strings.Fields(p)...)
	case "readable":
		output := ""
		for _, name := range strings.Fields(arg) {
			if _, err := c.ReadFile(p + "/" + name); err == nil {
				output += name + "\n"
			}
		}
		return output, nil
	case "unpack":
		cmd := c.Command("sh", "-c", `mkdir "$1" && cat "$0" >"$1"/f`, p, arg)
		cmd.From = []string{p}
		return "", cmd.Run()
	case "neighbor":
		return "", c.Command("sh", "-c", `cat "$0"-1 >/dev/null`, p).Run()
	case "run":
		cmd := c.Command("sh", "-c", "umask 022; "+arg)
		cmd.Dir = p
		cmd.Env = []string{"LC_ALL=C"}
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	panic(fmt.Sprint("unknown verb ", verb))
}

func appendTo(c *wake.Context, p, text string) error {
	f, err := c.Append(p)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
