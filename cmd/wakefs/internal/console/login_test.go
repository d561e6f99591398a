package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func logins(w *world) {
	t, v := w.t, &visitor{w: w}
	link := strings.TrimPrefix(w.node.ConsoleLink(), w.node.ConsoleURL())
	path, query, _ := strings.Cut(link, "?")
	for _, method := range []string{"HEAD", "GET"} { // as the preview in a chat does
		if cookies := v.send(method, link, nil).want(t, 200, "").Cookies(); len(cookies) > 0 {
			t.Errorf("a %s of the link has logged in: %v", method, cookies)
		}
	}
	v.get(link).want(t, 200, strings.TrimPrefix(query, "token="))
	cookie := v.post(path, query).want(t, 303, "").Cookies()[0]
	if !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode {
		t.Errorf("the cookie is %v", cookie)
	}
	(&visitor{w: w}).post(path, query).want(t, 403, "This link has been used")

	k := w.addKey(admin.S3Key{Name: "guessed", AllBuckets: true})
	remote, login := &visitor{w: w}, url.Values{"key": {k.ID}, "secret": {k.Secret}}.Encode()
	remote.send("GET", "/login", nil, "Host", "box:7480").want(t, 403, "not encrypted")
	remote.send("POST", "/login", strings.NewReader(login), "Host", "box:7480").want(t, 403, "not encrypted")
	remote.send("GET", "/login", nil, "Host", "box:7480", "X-Forwarded-Proto", "https").want(t, 200, "Password")
	remote.send("GET", "/login", nil, "Host", "localhost:8080").want(t, 200, "Password")

	for next, want := range map[string]string{
		"/files/a%20b?from=c": "/files/a%20b?from=c", "//example.com/": "/", `/\example.com`: "/%5Cexample.com", "javascript:x": "/",
		"/%2fexample.com": "/",
	} {
		r := v.post("/login", url.Values{"key": {k.ID}, "secret": {k.Secret}, "next": {next}}.Encode())
		if got := r.Header.Get("Location"); got != want {
			t.Errorf("a login for %s leads to %s, want %s", next, got, want)
		}
	}
	guesser := &visitor{w: w}
	begun := time.Now()
	guesser.post("/login", "secret=&key="+k.ID).want(t, 403, "is wrong")
	guesser.post("/login", "secret=x&key="+k.ID).want(t, 403, "is wrong")
	if took := time.Since(begun); took < time.Second {
		t.Errorf("two guesses took only %v", took)
	}
	guesser.post("/login", "secret=&key=").want(t, 403, "is wrong")
	guesser.get("/").want(t, 303, "")

	v.get("/").want(t, 200, "guessed")
	ask[string](w, "web", admin.WebRequest{LogOut: true})
	v.get("/").want(t, 303, "")
	w.admin.get("/").want(t, 303, "")
}
