// The editor

const goTokens = new RegExp([
  /(?<directive>\/\/wake:.*)/,
  /(?<comment>\/\/.*|\/\*[^]*?(?:\*\/|$))/,
  /(?<string>"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|`[^`]*`?)/,
  /(?<number>\d[\w.]*)/,
  /[\w\x80-\uffff]+|[^]/,
].map((part) => part.source).join("|"), "g");
const goKeywords = new Set(`break case chan const continue default defer else fallthrough for func
go goto if import interface map package range return select struct switch type var`.split(/\s/));

// goLines cuts Go source into lines of [class, text]. It need not be valid.
function goLines(source) {
  const lines = [[]];
  for (const { 0: token, groups } of source.matchAll(goTokens)) {
    const group = Object.keys(groups).find((name) => groups[name]) ?? "";
    const kind = goKeywords.has(token) ? "keyword" : group;
    token.split("\n").forEach((text, i) => {
      if (i > 0) lines.push([]);
      const last = lines.at(-1).at(-1);
      if (last?.[0] === kind) last[1] += text;
      else lines.at(-1).push([kind, text]);
    });
  }
  return lines;
}

// color keeps a colored copy of the text behind the field, whose own letters are then invisible.
function color(text) {
  const copy = element("pre", { id: "colors", className: "code", ariaHidden: "true" });
  const span = ([className, textContent]) => element("span", { className, textContent });
  const paint = () => {
    copy.hidden = text.value.length > 100_000; // typing would lag
    if (copy.hidden) return;
    const lines = goLines(text.value), keys = lines.map((line) => JSON.stringify(line));
    const old = [...copy.children], most = Math.min(old.length, keys.length);
    let head = 0, tail = 0; // lines that stay
    while (head < most && old[head].key === keys[head]) head++;
    while (head + tail < most && old.at(-1 - tail).key === keys.at(-1 - tail)) tail++;
    for (const line of old.slice(head, old.length - tail)) line.remove();
    for (let i = head; i < lines.length - tail; i++) {
      const line = element("span", { key: keys[i] }, ...lines[i].map(span));
      copy.insertBefore(line, old[old.length - tail]);
    }
  };
  text.before(copy);
  text.addEventListener("input", paint);
  text.addEventListener("scroll", () => copy.style.setProperty("--left", `${-text.scrollLeft}px`));
  paint();
}

// keepDraft stores unsaved text in the browser, and offers it to the same user for a week.
function keepDraft(form, text) {
  const key = "draft " + JSON.stringify([site("/"), form.dataset.user, form.dataset.editor]);
  const draft = stored("localStorage", key), offer = $("#draft"), week = 7 * 24 * 3600e3;
  const forget = () => store("localStorage", key, null);
  let atRisk = false;
  const keep = () => {
    const value = { text: text.value, base: $("#base").value, at: Date.now() };
    if (text.value === text.defaultValue) forget();
    else atRisk = !store("localStorage", key, value);
  };
  offer.hidden = !draft || draft.text === text.defaultValue || Date.now() - draft.at > week;
  if (offer.hidden) forget();
  else $("span", offer).append(` It is from ${new Date(draft.at).toLocaleString()}.`);
  offer.onclick = ({ target }) => {
    if (!target.matches("button")) return;
    if (target.id === "restore") {
      text.value = draft.text;
      $("#base").value = draft.base; // so that saving notices what others have saved since
    }
    text.dispatchEvent(new Event("input"));
    offer.hidden = true;
    text.setSelectionRange(0, 0);
    text.focus({ preventScroll: true });
  };
  text.addEventListener("input", keep);
  form.addEventListener("done", () => {
    atRisk = false;
    forget();
  });
  addEventListener("beforeunload", (event) => atRisk && event.preventDefault());
}

// forgetDrafts removes the drafts for this console. The next person at the browser could read them.
function forgetDrafts() {
  const prefix = `draft [${JSON.stringify(site("/"))},`;
  try {
    const keys = Object.keys(localStorage).filter((key) => key.startsWith(prefix));
    for (const key of keys) localStorage.removeItem(key);
  } catch {
    // a browser that allows no storage has no drafts
  }
}

document.addEventListener("submit", ({ target }) => target.matches(".who") && forgetDrafts());

// pick shows a folder, in which the user chooses the file for a field.
async function pick(url, field) {
  const html = await fetch(url).then((response) => response.text()).catch(() => "");
  const page = parsePage(html), picker = $("#picker", page);
  $(".form-error")?.remove();
  if (!picker) {
    const problem = $(".message", page) ?? "The folder cannot be listed. Try again.";
    showError($("#picker") ?? field.form, null, problem);
    return;
  }
  $(".modal")?.close();
  showDialog(picker);
  picker.onclick = (event) => {
    const { href, value } = event.target;
    event.preventDefault();
    if (href) pick(href, field);
    if (!value) return;
    field.value = value;
    picker.parentElement.close();
    $("#try").focus();
  };
}

// draw shows an image that a trial would have written. It exists nowhere, so it has no URL.
async function draw(canvas) {
  const bytes = Uint8Array.from(atob(canvas.dataset.picture), (c) => c.charCodeAt(0));
  const image = await createImageBitmap(new Blob([bytes])).catch(() => null);
  if (!image) return canvas.replaceWith("The browser cannot show this image.");
  Object.assign(canvas, { width: image.width, height: image.height });
  canvas.getContext("2d").drawImage(image, 0, 0);
}

function assistEditor(form) {
  const text = $("#text"), gutter = $("#gutter"), file = $("[name=try]");
  let escaped = false;
  const insert = (s) => document.execCommand("insertText", false, s); // it keeps the undo history
  const goTo = ({ line, column }) => {
    const before = text.value.split("\n").slice(0, line - 1);
    const at = before.reduce((n, l) => n + l.length + 1, 0) + Math.max(column - 1, 0);
    text.focus({ preventScroll: true });
    text.setSelectionRange(at, at);
  };
  const number = () => {
    const lines = text.value.split("\n").length;
    if (lines === gutter.children.length) return;
    text.rows = lines;
    gutter.replaceChildren(); // the marks would be at the wrong lines
    for (let i = 0; i < lines; i++) gutter.append(element("i"));
  };
  text.addEventListener("input", number);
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
  form.onclick = ({ target }) => void (target.dataset.line && setTimeout(goTo, 0, target.dataset));
  $("#pick").onclick = () => {
    const names = (file.value || file.dataset.folder).split("/").filter(Boolean);
    pick(site(`/pick/${names.map(encodeURIComponent).join("/")}?near`), file);
  };
  form.addEventListener("page", (event) => { // the field stays, with its cursor and undo history
    event.preventDefault();
    for (const id of ["#base", "#gutter"]) patch($(id), $(id, event.detail));
    $("#response").replaceWith($("#response", event.detail));
    $$("[data-picture]").forEach(draw);
    number();
    scrollTo(0, 0);
  });
  if (form.dataset.editor.endsWith(".go")) color(text);
  keepDraft(form, text);
}

if ($("[data-editor]")) assistEditor($("[data-editor]"));
