// Following changes

// patch makes an element like another, and keeps the nodes that stay, so that the focus, what was
// typed and running animations survive. An element with data-keep is left as it is, and one that a
// script has added with data-local stays.
function patch(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old.hasAttribute("data-keep") || old.isEqualNode(fresh)) return;
  for (const name of old.getAttributeNames()) {
    const usersState = name === "open" || name === "aria-busy";
    if (!usersState && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  // A form for another action is another form: a click must not hit what has moved under it.
  const identity = (n) => ["id", "action"].map((name) => n.getAttribute?.(name)).join("");
  const key = (n) => `${n.nodeName} ${identity(n)}`;
  let next = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    while (isLocal(next)) next = next.nextSibling;
    let match = next;
    while (match && identity(child) && key(match) !== key(child)) match = match.nextSibling;
    if (!match || key(match) !== key(child)) {
      old.insertBefore(child, next);
      continue;
    }
    while (next !== match) next = removeAndAdvance(next);
    patch(match, child);
    next = match.nextSibling;
  }
  while (next) next = removeAndAdvance(next);
}

const isLocal = (node) => node?.hasAttribute?.("data-local");

function removeAndAdvance(node) {
  const next = node.nextSibling;
  if (!isLocal(node)) node.remove();
  return next;
}

const here = location.pathname.slice(site("").length) + location.search;
const beganWaiting = !!$("[data-waiting]");

// A new login leads back to this page, unless the user has logged out: the next may be another.
let loginPage = site("/login?next=") + encodeURIComponent(here);
document.addEventListener("submit", ({ target }) => {
  if (target.matches(".who")) loginPage = site("/login");
});

function update(html) {
  const fresh = parsePage(html);
  if (beganWaiting) { // it may lack the frame, and the page that it stands for may not be live
    if (!$("[data-waiting]", fresh)) location.reload();
    return;
  }
  const called = new Map($$("[data-called]").map((box) => [box.dataset.name, box.dataset.called]));
  showLocalTimes(fresh);
  for (const part of [...fresh.body.children]) patch(document.getElementById(part.id), part);
  for (const box of $$("[data-called]")) {
    const before = called.get(box.dataset.name);
    if (box.dataset.called && before !== undefined && before !== box.dataset.called) travel(box);
  }
}

// follow keeps the page up to date while it is visible. A hidden page holds no connection.
function follow(url) {
  const silence = 10_000; // the server sends something every four seconds
  let source, timer;
  const showAway = (away) => {
    $("#away").hidden = !away;
    document.body.classList.toggle("stale", away);
  };
  const reconnectIn = (delay, then) => {
    clearTimeout(timer);
    timer = setTimeout(() => (then?.(), connect()), delay);
  };
  const heard = () => {
    showAway(false);
    reconnectIn(silence, () => showAway(true));
  };
  const close = () => {
    clearTimeout(timer);
    source?.close();
  };
  async function failed() {
    close();
    // EventSource does not tell a node that is away from a login that has ended.
    const answer = await fetch(site("/pulse"), { redirect: "manual", signal: AbortSignal.timeout(3000) }).catch(() => null);
    if (answer?.type === "opaqueredirect") {
      // An outcome may have a secret, which stays until the user closes it.
      if (!$("[data-done]")) navigate(loginPage);
      return;
    }
    showAway(!answer?.ok);
    reconnectIn(answer?.ok ? 2000 : 1000);
  }
  function connect() {
    close();
    if (document.hidden) return;
    source = new EventSource(site(url));
    source.onmessage = (event) => (heard(), update(JSON.parse(event.data)));
    source.addEventListener("ping", heard);
    source.onerror = failed;
    reconnectIn(silence, () => showAway(true));
  }
  document.addEventListener("visibilitychange", connect);
  addEventListener("pagehide", close);
  addEventListener("pageshow", (event) => event.persisted && connect());
  connect();
}

if (document.body.dataset.follow !== undefined) follow(document.body.dataset.follow || here);
