// Uploads

let uploading = 0;

// filesOf yields the files at and below an entry of a drop, each with its path from there. An empty
// folder has only a path. What cannot be read has an error, and a function that lists it again.
async function* filesOf(entry, folder) {
  const path = folder + (entry.name || "…");
  let children = [];
  try {
    if (!entry.name) throw new Error("its name is not UTF-8."); // Chromium then gives none
    if (entry.isFile) {
      yield { path, file: await new Promise((resolve, reject) => entry.file(resolve, reject)) };
      return;
    }
    const reader = entry.createReader();
    const read = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    for (let some = await read(); some.length > 0; some = await read()) children = children.concat(some);
  } catch (error) {
    yield { path, error: `It cannot be read: ${error.message}`, again: () => Array.fromAsync(filesOf(entry, folder)) };
    return;
  }
  if (children.length === 0) yield { path };
  for (const child of children) yield* filesOf(child, path + "/");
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

// askAboutClash asks what to do with a file whose name is taken. The answer's choice is "replace",
// "beside" or "skip", and it may be for all files of the upload. Closing the dialog skips one.
function askAboutClash(path, check, hasOthers) {
  const all = element("input", { type: "checkbox" }), actions = element("p", { className: "actions" });
  const card = element("div", { id: "clash", className: "card dialog" },
    element("h1", {}, "This name is taken"),
    element("p", {}, element("bdi", {}, path), ` exists already, with ${check.exists}.`), actions);
  if (check.error) actions.before(element("p", { className: "muted" }, "You cannot replace it."));
  if (hasOthers) actions.before(element("p", {}, element("label", { className: "check" }, all, " Do the same for all others that exist")));
  showDialog(card);

  const dialog = card.parentElement;
  const offer = (choice, text) => actions.append(element("button", { onclick: () => dialog.close(choice) }, text));
  if (!check.error) offer("replace", "Replace");
  if (check.beside) offer("beside", "Keep both");
  offer("skip", "Skip");
  return new Promise((resolve) => dialog.addEventListener("close", () => {
    resolve({ choice: dialog.returnValue || "skip", forAll: all.checked && dialog.returnValue !== "" });
  }));
}

// lastQuestion lets the files of all uploads ask one after another.
let lastQuestion = Promise.resolve();

// upload sends files to a folder, whose path is escaped. list is a promise of paths with their files.
// If version is given, it is the escaped path of the file that the only one of them replaces.
async function upload(folder, list, version) {
  const label = element("span", { textContent: "Reading…" }), bar = element("progress", { ariaLabel: "Upload" });
  const button = element("button", { className: "small aside", textContent: "Stop" });
  const item = element("li", { className: "card" }, button, label, bar), stop = new AbortController();
  const problems = [], unsent = [];
  let files = [], finished = 0, skipped = 0;
  let choiceForAll = version && "replace";
  button.onclick = () => stop.abort();
  $("#uploads").append(item);
  uploading++;

  async function choose(path, check) {
    const isPossible = { replace: !check.error, beside: check.beside, skip: true };
    if (version || isPossible[choiceForAll]) return choiceForAll;
    stop.signal.throwIfAborted();
    const { choice, forAll } = await askAboutClash(path, check, files.length > 1);
    if (forAll) choiceForAll = choice;
    return choice;
  }

  async function sendOne({ path, file, error }) {
    if (error) throw new Error(error);
    const target = version ?? folder.replace(/\/$/, "") + "/" + path.split("/").map(encodeURIComponent).join("/");
    if (!file) {
      await send(site("/put-folder") + target, null, () => {}, stop.signal);
      return void finished++;
    }
    const url = site("/put") + target;
    const answer = await fetch(`${url}?check=${file.size}`, { method: "POST", signal: stop.signal })
      .catch(() => Promise.reject(new Error("The node does not answer.")));
    const check = answer.ok ? await answer.json() : { error: messageOf(await answer.text()) };
    if (check.error && (version || !check.beside)) throw new Error(check.error);

    let choice;
    if (check.exists) {
      const question = lastQuestion.then(() => choose(path, check));
      lastQuestion = question.catch(() => {});
      choice = await question;
    }
    if (choice === "skip") return void skipped++;
    stop.signal.throwIfAborted();
    let counted = 0;
    await send(`${url}?modified=${file.lastModified}${choice ? `&${choice}=yes` : ""}`, file, (sent) => {
      bar.value += sent - counted;
      counted = sent;
    }, stop.signal);
    finished++;
  }

  function sendAgain() {
    item.remove();
    upload(folder, Promise.all(unsent.map((f) => f.again?.() ?? f)).then((lists) => lists.flat()), version);
  }

  try {
    files = await list;
  } catch (error) {
    problems.push(`The files cannot be read: ${error.message}`);
  }
  Object.assign(bar, { max: files.reduce((sum, f) => sum + (f.file?.size ?? 0), 1), value: 0 });
  const queue = files.values();
  await Promise.all([1, 2, 3].map(async () => {
    for (const f of queue) {
      if (stop.signal.aborted) return;
      label.textContent = files.length > 1 ? `${finished} of ${files.length}: ${f.path}` : f.path;
      await sendOne(f).catch((error) => {
        if (stop.signal.aborted) return;
        problems.push(`${f.path}: ${error.message}`);
        unsent.push(f);
      });
    }
  }));
  uploading--;
  bar.remove();
  label.textContent = `Uploaded ${finished} of ${files.length}.` + (skipped ? ` Skipped ${skipped}.` : "");
  Object.assign(button, { textContent: "Close", onclick: () => item.remove() });
  item.append(...problems.slice(0, 5).map((text) => element("p", { className: "error", textContent: text })));
  if (problems.length > 5) item.append(element("p", { textContent: `${problems.length - 5} more have failed.` }));
  if (unsent.length > 0) item.append(element("button", { className: "small", onclick: sendAgain }, "Send again"));
  if (problems.length === 0) setTimeout(() => item.remove(), 4000);
}

function acceptUploads() {
  const plain = (files) => [...files].map((file) => ({ path: file.webkitRelativePath || file.name, file }));
  const take = $("#drop") ? (_, list) => dropFiles(list) : upload;
  const mark = (zone) => {
    for (const e of $$(".dropping")) e.classList.toggle("dropping", e === zone);
    zone?.classList.add("dropping");
  };
  document.addEventListener("click", ({ target }) => {
    if (target.dataset?.choose) document.getElementById(target.dataset.choose).click();
  });
  document.addEventListener("change", ({ target: input }) => {
    if (input.type !== "file" || !input.form.hasAttribute("data-upload")) return;
    take(input.form.elements.folder?.value ?? input.form.dataset.upload, plain(input.files), input.form.dataset.file);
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
    take(zone.dataset.drop, entries.some((e) => e?.isDirectory) ? all() : plain(files));
  });
  addEventListener("beforeunload", (event) => uploading > 0 && event.preventDefault());
}

acceptUploads();
