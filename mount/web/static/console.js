// What the console does beyond plain pages: it follows changes, uploads with progress, animates the
// flow picture and helps in the editor. Text from users goes into the page only as textContent.
"use strict";

const $ = (selector, root = document) => root.querySelector(selector);
const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];

function element(tag, properties, ...children) {
  const e = Object.assign(document.createElement(tag), properties);
  e.append(...children);
  return e;
}

// showLocalTimes rewrites the server's times in UTC. Those of today lose their date.
function showLocalTimes(root) {
  const two = (n) => String(n).padStart(2, "0");
  const day = (t) => `${t.getFullYear()}-${two(t.getMonth() + 1)}-${two(t.getDate())}`;
  for (const e of $$("time", root)) {
    const t = new Date(e.dateTime), clock = `${two(t.getHours())}:${two(t.getMinutes())}`;
    e.title = e.textContent;
    e.textContent = day(t) === day(new Date()) ? `${clock}:${two(t.getSeconds())}` : `${day(t)} ${clock}`;
  }
}

// Following changes

// patch makes an element like another, and keeps the nodes that stay, so that the focus, what was
// typed and running animations survive.
function patch(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old.hasAttribute("data-keep") || old.isEqualNode(fresh)) return;
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  // A form for another action is another form: a click must not hit what has moved under it.
  const key = (n) => [n.nodeName, n.id, n.getAttribute?.("action")].join(" ");
  let next = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    let match = next;
    while (match && child.id && key(match) !== key(child)) match = match.nextSibling;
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

function removeAndAdvance(node) {
  const next = node.nextSibling;
  node.remove();
  return next;
}

const beganWaiting = !!$("[data-waiting]");

function update(html) {
  const fresh = new DOMParser().parseFromString(html, "text/html");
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
    const answer = await fetch("/pulse", { redirect: "manual", signal: AbortSignal.timeout(3000) }).catch(() => null);
    if (answer?.type === "opaqueredirect") {
      location.assign("/login?next=" + encodeURIComponent(url === "/pulse" ? "/" : url));
      return;
    }
    showAway(!answer?.ok);
    reconnectIn(answer?.ok ? 2000 : 1000);
  }
  function connect() {
    close();
    if (document.hidden) return;
    source = new EventSource(url);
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

// The flow picture

// travel moves a label with the file's name along the edges of a function that has been called.
async function travel(box) {
  const travelers = $("#travelers"), path = box.dataset.path;
  if (matchMedia("(prefers-reduced-motion: reduce)").matches || box.getBoundingClientRect().width === 0) return;
  const edges = $$(".edge").filter((e) => e.dataset.function === box.dataset.name);
  const inputs = edges.filter((e) => e.dataset.from);
  const input = inputs.findLast((e) => path.startsWith(e.dataset.from)) ?? inputs[0];
  const name = [...path.slice(path.lastIndexOf("/") + 1)];
  const text = name.length > 16 ? name.slice(0, 15).join("") + "…" : name.join("") || "•";
  if (input) await slide(travelers, input, text);
  for (const edge of edges.filter((e) => e.dataset.to)) slide(travelers, edge, text);
}

async function slide(layer, edge, text) {
  const svg = (tag, attributes) => {
    const e = document.createElementNS(layer.namespaceURI, tag);
    for (const name in attributes) e.setAttribute(name, attributes[name]);
    return e;
  };
  const width = 20 + 7.5 * text.length, label = svg("text", { y: 4 }), traveler = svg("g", {});
  label.textContent = text;
  traveler.append(svg("rect", { x: -width / 2, y: -11, width, height: 22, rx: 11 }), label);
  const steps = 20, frames = [];
  for (let i = 0; i <= steps; i++) {
    const { x, y } = edge.getPointAtLength(edge.getTotalLength() * i / steps);
    frames.push({ transform: `translate(${x}px, ${y}px)`, opacity: i % steps ? 1 : 0 });
  }
  layer.append(traveler);
  await traveler.animate(frames, { duration: 1100, easing: "ease-in-out" }).finished;
  traveler.remove();
}

// Uploads

let uploading = 0;

// filesOf yields the files at and below an entry of a drop, each with its path from there.
async function* filesOf(entry, folder) {
  const path = folder + entry.name;
  if (entry.isFile) {
    yield { path, file: await new Promise((resolve, reject) => entry.file(resolve, reject)) };
    return;
  }
  const reader = entry.createReader();
  const read = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
  for (let some = await read(); some.length > 0; some = await read()) {
    for (const child of some) yield* filesOf(child, path + "/");
  }
}

// send posts a file. Unlike fetch, XMLHttpRequest reports progress.
function send(url, file, progress, signal) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("POST", url);
    request.setRequestHeader("Content-Type", "application/octet-stream");
    request.upload.onprogress = (event) => progress(event.loaded);
    request.onloadend = () => {
      if (request.status === 204) return resolve();
      reject(new Error(request.status ? messageOf(request.responseText) : "The upload broke off, and nothing of it was kept."));
    };
    signal.addEventListener("abort", () => request.abort());
    request.send(file);
  });
}

function messageOf(html) {
  return $(".message", new DOMParser().parseFromString(html, "text/html"))?.textContent ?? "The node has refused it.";
}

// upload sends files to a folder, whose path is escaped. list is a promise of paths with their files.
async function upload(folder, list) {
  const label = element("span", { textContent: "Reading…" }), bar = element("progress", { ariaLabel: "Upload" });
  const button = element("button", { className: "small aside", textContent: "Stop" });
  const item = element("li", { className: "card" }, button, label, bar), stop = new AbortController();
  const problems = [];
  let files = [], finished = 0, kept = 0, replace; // replace is undefined until the user is asked
  button.onclick = () => stop.abort();
  $("#uploads").append(item);
  uploading++;

  async function sendOne({ path, file }) {
    const url = "/put" + folder.replace(/\/$/, "") + "/" + path.split("/").map(encodeURIComponent).join("/");
    const answer = await fetch(`${url}?check=${file.size}`, { method: "POST", signal: stop.signal });
    const check = answer.ok ? await answer.json() : { error: messageOf(await answer.text()) };
    if (check.error) throw new Error(check.error);
    if (check.exists) {
      const others = files.length > 1 ? ", and all others of this upload that exist" : "";
      replace ??= confirm(`${path} exists, with ${check.exists}. Replace it${others}?`);
      if (!replace) return void kept++;
    }
    let counted = 0;
    await send(url + (check.exists ? "?replace=yes" : ""), file, (sent) => {
      bar.value += sent - counted;
      counted = sent;
    }, stop.signal);
    finished++;
  }

  try {
    files = await list;
  } catch (error) {
    problems.push(`The files cannot be read: ${error.message}`);
  }
  Object.assign(bar, { max: files.reduce((sum, f) => sum + f.file.size, 1), value: 0 });
  const queue = files.values();
  await Promise.all([1, 2, 3].map(async () => {
    for (const f of queue) {
      if (stop.signal.aborted) return;
      label.textContent = files.length > 1 ? `${finished} of ${files.length}: ${f.path}` : f.path;
      await sendOne(f).catch((error) => stop.signal.aborted || problems.push(`${f.path}: ${error.message}`));
    }
  }));
  uploading--;
  bar.remove();
  label.textContent = `Uploaded ${finished} of ${files.length}.` + (kept ? ` Kept ${kept} as before.` : "");
  Object.assign(button, { textContent: "Close", onclick: () => item.remove() });
  item.append(...problems.slice(0, 5).map((text) => element("p", { className: "error", textContent: text })));
  if (problems.length > 5) item.append(element("p", { textContent: `${problems.length - 5} more have failed.` }));
  if (problems.length === 0) setTimeout(() => item.remove(), 4000);
}

function acceptUploads() {
  const plain = (files) => [...files].map((file) => ({ path: file.name, file }));
  const mark = (zone) => {
    for (const e of $$(".dropping")) e.classList.toggle("dropping", e === zone);
    zone?.classList.add("dropping");
  };
  document.addEventListener("change", ({ target: input }) => {
    if (input.type !== "file" || !input.form.hasAttribute("data-upload")) return;
    upload(input.form.elements.folder?.value ?? input.form.dataset.upload, plain(input.files));
    input.value = "";
  });
  document.addEventListener("dragover", (event) => {
    if (!event.dataTransfer.types.includes("Files")) return;
    const zone = event.target.closest("[data-drop]");
    event.preventDefault(); // elsewhere, the browser would open the file
    event.dataTransfer.dropEffect = zone ? "copy" : "none";
    mark(zone);
  });
  document.addEventListener("dragleave", () => mark(null));
  document.addEventListener("drop", (event) => {
    const zone = event.target.closest("[data-drop]"), { items, files } = event.dataTransfer;
    mark(null);
    if (!zone || files.length === 0) return;
    event.preventDefault();
    const entries = [...items].filter((item) => item.kind === "file").map((item) => item.webkitGetAsEntry());
    const all = async () => (await Promise.all(entries.map((e) => Array.fromAsync(filesOf(e, ""))))).flat();
    upload(zone.dataset.drop, entries.some((e) => e?.isDirectory) ? all() : plain(files));
  });
  addEventListener("beforeunload", (event) => uploading > 0 && event.preventDefault());
}

// The editor

function assistEditor(form) {
  const text = $("#text"), gutter = $("#gutter");
  let unsaved = form.dataset.editor === "unsaved", escaped = false;
  const insert = (s) => document.execCommand("insertText", false, s); // it keeps the undo history
  const goTo = ({ line, column }) => {
    const before = text.value.split("\n").slice(0, line - 1);
    const at = before.reduce((n, l) => n + l.length + 1, 0) + Math.max(column - 1, 0);
    text.focus({ preventScroll: true });
    text.setSelectionRange(at, at);
  };
  text.addEventListener("input", () => {
    unsaved = true;
    const lines = text.value.split("\n").length;
    if (lines === gutter.children.length) return;
    text.rows = lines;
    gutter.replaceChildren(); // the marks would be at the wrong lines
    for (let i = 0; i < lines; i++) gutter.append(element("i"));
  });
  text.addEventListener("keydown", (event) => {
    if (event.key === "Tab" && !event.shiftKey && !escaped) {
      event.preventDefault();
      insert("\t");
    } else if (event.key === "Enter" && !event.isComposing) {
      const line = text.value.slice(0, text.selectionStart).split("\n").at(-1);
      event.preventDefault();
      insert("\n" + line.match(/^\t*/)[0] + (line.endsWith("{") ? "\t" : ""));
    }
    escaped = event.key === "Escape";
  });
  document.addEventListener("keydown", (event) => {
    if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    form.requestSubmit($("#save"));
  });
  for (const link of $$("[data-line]")) link.onclick = () => void setTimeout(goTo, 0, link.dataset);
  form.addEventListener("submit", () => (unsaved = false));
  addEventListener("beforeunload", (event) => unsaved && event.preventDefault());
}

// Small things

document.addEventListener("click", async (event) => {
  const { copy, back } = event.target.dataset ?? {};
  if (copy) {
    getSelection().selectAllChildren(document.getElementById(copy));
    if (document.execCommand("copy")) event.target.textContent = "Copied"; // also without TLS
  } else if (back !== undefined && history.length > 1) {
    event.preventDefault();
    history.back();
  }
});

// A form is sent once, and its button shows that an action takes a while.
document.addEventListener("submit", (event) => {
  if ($("[aria-busy]", event.target)) event.preventDefault();
  else if (event.target.method === "post") event.submitter?.setAttribute("aria-busy", "true");
});
addEventListener("pageshow", () => $$("[aria-busy]").forEach((e) => e.removeAttribute("aria-busy")));

document.documentElement.classList.add("js");
showLocalTimes(document);
acceptUploads();
if ($("[data-editor]")) assistEditor($("[data-editor]"));
if (document.body.dataset.follow !== undefined) follow(document.body.dataset.follow || location.pathname + location.search);
