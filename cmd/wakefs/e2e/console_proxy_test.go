package e2e

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// nginxConfig has a server for passwords and one for single sign-on. Both connect from 127.0.0.2.
const nginxConfig = `daemon off; pid nginx.pid; error_log stderr notice; events {}
http {
	access_log off; client_body_temp_path tmp; proxy_temp_path tmp;
	fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	ssl_certificate cert.pem; ssl_certificate_key key.pem; proxy_bind 127.0.0.2;
	server { listen %s ssl; proxy_set_header Remote-User ""; %s }
	server { listen %s ssl; %s }
}`

// proxied is a node behind nginx, with the manual's settings.
type proxied struct {
	*testNode
	site, ssoSite string
}

func startProxied(t *testing.T) *proxied {
	nginx, program := newServer(t, "/usr/sbin/nginx")
	plain, sso, web := "127.0.0.1:"+nginx.port, testkit.Addr(t), testkit.Addr(t)
	p := &proxied{site: "https://" + plain + "/wakefs", ssoSite: "https://" + sso + "/wakefs"}
	p.testNode = startNode(t, "--web", web, "--web-url", p.site+"/", "--s3", testkit.Addr(t),
		"--web-proxies", "127.0.0.2", "--web-user-header", "Remote-User",
		"--first-admin", "boss", "--first-admin-password-file", fileWith(t, password))
	config := fmt.Sprintf(nginxConfig, plain, manualBlock(t, "PROXIES.md", "The console below a path", "nginx"),
		sso, manualBlock(t, "PROXIES.md", "Single sign-on", "nginx"))
	local := strings.NewReplacer("127.0.0.1:7480", web, "/etc/nginx/", "", "snippets/", "")
	nginx.write("nginx.conf", local.Replace(config))
	nginx.write("wakefs.conf", manualBlock(t, "PROXIES.md", "Behind a proxy", "nginx"))
	nginx.write("wakefs.htpasswd", "Bob:{PLAIN}his\neve:{PLAIN}hers\n")
	nginx.start("start worker process", program[0], "-e", "stderr", "-p", nginx.dir, "-c", "nginx.conf")
	return p
}

// curl makes a request, and checks that the response or its header has a text.
func (p *proxied) curl(want string, args ...string) {
	p.t.Helper()
	out, err := exec.Command("curl", append([]string{"-qsSik", "--noproxy", "*"}, args...)...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		p.t.Errorf("curl %q: %v, want %q\n%s", args, err, want, out)
	}
}

// copyable returns the text that a dialog offers to copy.
func (b *browser) copyable() string {
	b.t.Helper()
	b.see("#copy", "")
	text, err := eval[string](b, `document.querySelector("#copy").textContent`)
	if err != nil {
		b.t.Fatal(err)
	}
	return text
}

// TestColleagues hands the console to two people without a shell. It is behind nginx with TLS and a
// path prefix, and used by keyboard.
func TestColleagues(t *testing.T) {
	testkit.NeedRoot(t) // to ask the kernel what the users may do
	p, b := startProxied(t), newBrowser(t)
	p.meetColleagues(b, func(string) { b.accessible() })
	p.checkSingleSignOn()
}

// meetColleagues calls look with a name for each kind of page.
func (p *proxied) meetColleagues(b *browser, look func(name string)) {
	b.tolerate("status of 40[013]")
	b.useSite(p.site)
	b.open("/users")
	b.typeInto("[name=key]", "boss")
	b.typeInto("[name=secret]", "wrong")
	b.enter("button", "Log in")
	b.see("[role=alert]", "The name or the password is wrong")
	look("login")
	b.typeInto("[name=secret]", password)
	b.enter("button", "Log in")

	p.ok("user", "add", "bob", "--uid", "71002", "--no-password", "--group", "lab")
	b.typeInto("#add-user [name=name]", "bob")
	b.enter("#add-user button", "Add")
	b.see("#add-user [role=alert]", "There is a user named bob already")
	b.typeInto("#add-user [name=name]", "ada")
	b.typeInto("#add-user [name=quota]", "5 GiB")
	b.tabTo("#add-user [name=sso]", "")
	b.press(" ")
	b.enter("#add-user button", "Add")
	invitation := strings.TrimPrefix(b.copyable(), p.site)
	look("invited")
	b.enter("a", "Done")
	look("users")
	b.enter("#users a", "ada")
	look("user")
	b.enter("header button", "Log out")

	b.open(invitation)
	look("invitation")
	b.typeInto("[name=password]", password)
	b.typeInto("[name=again]", password)
	b.enter("button", "Save")
	b.see("h1", "ada")
	p.makeKeyAndShare(b, look)
}

func (p *proxied) makeKeyAndShare(b *browser, look func(name string)) {
	b.drop("[data-drop]", fileWith(p.t, "private"))
	b.see("#entries a", "file")
	b.enter("header a", "ada")
	b.typeInto("#keys [name=name]", "laptop")
	b.enter("#addkey", "")
	key := strings.Fields(b.copyable())
	client := s3test.New(key[7], key[2], key[5])
	if _, err := client.OK(p.t.Context(), "PUT", "home/ada/plans/a b.txt", []byte("the plan")); err != nil {
		p.t.Fatal(err)
	}
	b.enter("a", "Done")
	look("account")

	b.open("/permissions/home/ada/plans")
	b.typeInto("#grant [name=with]", "bob")
	b.enter("#grant button", "Share")
	b.see("#colleagues td", "may view")
	look("permissions")
	const asBob = `cd %s; setpriv --reuid 71002 --regid 71002 --clear-groups sh -c '
		cat ada/plans/*; cat ada/file; ls ada; touch ada/plans/new && echo wrote; true' 2>/dev/null`
	if got := p.script(asBob, p.path("home")); got != "the plan" {
		p.t.Errorf("on the mount, bob gets %q", got)
	}

	p.curl("303", "-u", "Bob:his", "-d", "name=Results", p.ssoSite+"/mkdir/home/bob")
	p.curl("303", "-u", "Bob:his", "-d", "with=ada&may=change", p.ssoSite+"/grant/home/bob/Results")
	b.enter("nav a", "Shared")
	look("shared")
	b.enter("#shared a", "Results")
	b.see("[data-drop]", "")
	p.checkPrefix(b)
	b.open("/login") // any other page would report that the node is gone
}

// checkPrefix checks that no URL in a page leads out of the prefix.
func (p *proxied) checkPrefix(b *browser) {
	for _, page := range []string{"/", "/flow", "/library", "/files/home/ada", "/files/home/ada/file"} {
		b.open(page)
		b.await(`![...document.querySelectorAll("*")].some(e => ["href", "src", "action", "formaction", "data"]
			.some(name => /^\/(?!wakefs\/)/.test(e.getAttribute(name))))`)
	}
}

func (p *proxied) checkSingleSignOn() {
	const plan, forged = "/home/ada/plans/a%20b.txt", "Remote-User: boss"
	p.curl("the plan", "-u", "Bob:his", p.ssoSite+"/download"+plan)
	p.curl("403 Forbidden", "-u", "Bob:his", "-H", forged, p.ssoSite+"/users")
	p.curl("is not a user here", "-u", "eve:hers", p.ssoSite+"/")
	p.curl("Location: /wakefs/login?next=%2Fusers", "-H", forged, "http://"+p.flag("--web")+"/wakefs/users")
	p.curl("Location: /wakefs/files/", p.site+"/files")
	p.curl("Path=/wakefs/; Max-Age=604800; HttpOnly; Secure", "-d", "key=ada&secret="+password, p.site+"/login")
	// nginx takes this for a public path, and the console for a private one.
	p.curl("Location: /wakefs/login", "-u", "boss:", "-H", forged, p.ssoSite+"/files/%2e%2e/public/x")

	page := p.script("curl -qsk --noproxy '*' -u Bob:his -d for=1h %s", p.ssoSite+"/share"+plan)
	link := regexp.MustCompile(regexp.QuoteMeta(p.site) + `(/public/[^<]*)`).FindStringSubmatch(page)
	if link == nil {
		p.t.Fatalf("the page has no link with the public URL:\n%s", page)
	}
	p.curl("the plan", link[0])
	p.curl("the plan", p.ssoSite+link[1])
	p.ok("user", "remove", "bob")
	p.curl("has expired or was revoked", link[0])
	if log := p.log.String(); !regexp.MustCompile(`who=bob .*from=127.0.0.1 action=/grant`).MatchString(log) {
		p.t.Errorf("the log lacks the user or the browser's address:\n%s", log)
	}
}
