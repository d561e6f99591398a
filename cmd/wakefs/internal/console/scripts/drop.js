// The page of an upload link

// What is dropped together is a delivery: the node keeps its files, and lets them appear at once
// when the page asks. The state of a file is waiting, sending, kept, arrived or failed. Its key lets
// the node recognize a file whose response was lost.
const dropped = { deliveries: [], emptyFolders: 0, unreadable: [], reading: 0, stop: null, halted: "" };

const randomKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
const inState = (files, ...states) => files.filter((f) => states.includes(f.state));
const droppedFiles = () => dropped.deliveries.flatMap((d) => d.files);
const linkPath = () => location.pathname.replace(/\/+$/, "");

// askNode makes one request for a delivery, or for its file f. It returns what answerOf does, with
// status 0 if there is no response.
function askNode(d, f, query, body, signal) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest(), abort = () => request.abort();
    const path = f ? "/" + f.path.split("/").map(encodeURIComponent).join("/") : "";
    request.open(f ? "PUT" : "POST", `${linkPath()}${path}?${query}`);
    if (d.id) request.setRequestHeader("Wakefs-Delivery", d.id);
    if (f) {
      request.setRequestHeader("Content-Type", "application/octet-stream");
      request.setRequestHeader("Idempotency-Key", f.key);
      request.upload.onprogress = (event) => {
        f.sent = event.loaded;
        showDropSoon();
      };
    }
    request.onloadend = () => {
      signal.removeEventListener("abort", abort);
      resolve(answerOf(request));
    };
    signal.addEventListener("abort", abort);
    if (signal.aborted) resolve({ status: 0 });
    else request.send(body);
  });
}

// answerOf returns the status and the text of a response. One that is not the node's is never a
// success, whatever its status.
function answerOf(request) {
  const { status } = request;
  if (status === 0 || request.getResponseHeader("Wakefs-Upload")) return { status, text: request.responseText.trim() };
  const text = `A firewall, proxy or login page has responded in place of the server, with status ${status}.`;
  return { status: status < 400 ? 502 : status, text };
}

const isStored = (status) => status >= 200 && status <= 202;
const isPassing = (status) => status === 0 || status === 429 || status >= 500 && status !== 507;
const isReadable = (file) => file.slice(0, 1).arrayBuffer().then(() => true, () => false);

function halt({ status, text }) {
  dropped.halted ||= status ? text : "The connection broke.";
}

async function sendDropped(d, f, signal) {
  const large = 64 << 10; // a browser may not show the response to a longer body that is refused
  f.state = "sending";
  let answer = { status: 204 };
  if (f.file.size > large) answer = await askNode(d, f, `check=${f.file.size}`, null, signal);
  if (answer.status === 204) answer = await askNode(d, f, `modified=${f.file.lastModified}`, f.file, signal);
  f.sent = 0;

  if (isStored(answer.status)) {
    f.state = d.id ? "kept" : "arrived";
  } else if (answer.status === 0 && !(await isReadable(f.file))) {
    Object.assign(f, { state: "failed", error: "It cannot be read, or has changed. Choose it again." });
  } else if (isPassing(answer.status)) {
    f.state = "waiting"; // the others would fail too
    halt(answer);
  } else {
    Object.assign(f, { state: "failed", error: answer.text });
  }
  showDropSoon();
}

// deliver lets the files appear that the node has kept. d.closing stays set while the outcome is
// unknown, so that the same request is repeated before any file is added.
async function deliver(d, signal) {
  const kept = inState(d.files, "kept");
  d.closing = true;
  const answer = await askNode(d, null, `files=${kept.length}`, null, signal);
  d.closing = isPassing(answer.status);

  if (isStored(answer.status)) {
    for (const f of kept) f.state = "arrived";
    d.id = randomKey(); // for those that have failed
    return;
  }
  if (answer.status === 409) for (const f of kept) f.state = "waiting";
  halt(answer);
}

const isDue = (d) => d.closing || d.files.some((f) => f.state === "waiting") ||
  d.files.some((f) => f.state === "kept") && !d.files.some((f) => f.state === "failed");

// sendWaiting sends files, three at a time, and delivers them, until all is done or halted.
async function sendWaiting() {
  if (dropped.stop) return;
  dropped.stop = new AbortController();
  dropped.halted = "";
  uploading++;
  showDrop();
  for (let d; !dropped.halted && (d = dropped.deliveries.find(isDue)); ) {
    const next = () => !dropped.halted && d.files.find((f) => f.state === "waiting");
    if (!next()) await deliver(d, dropped.stop.signal);
    await Promise.all([1, 2, 3].map(async () => {
      for (let f = next(); f; f = next()) await sendDropped(d, f, dropped.stop.signal);
    }));
  }
  uploading--;
  dropped.stop = null;
  showDrop();
}

// toSend returns the files of a list from filesOf, and counts its empty folders.
function toSend(list) {
  const files = list.filter((f) => f.file || f.error);
  dropped.emptyFolders += list.length - files.length;
  return files.map((f) => ({ ...f, key: randomKey(), state: f.file ? "waiting" : "failed", sent: 0 }));
}

// readAndSend calls read, which changes the deliveries, and then sends.
async function readAndSend(read) {
  dropped.reading++;
  showDrop();
  try {
    await read();
  } catch (error) {
    dropped.unreadable.push(`Some files cannot be read, and were not sent: ${error.message}`);
  }
  dropped.reading--;
  sendWaiting();
}

// dropFiles takes a promise of paths with their files, as upload does. Those that are too many for
// a delivery appear one by one.
const dropFiles = (list) => readAndSend(async () => {
  const files = toSend(await list);
  dropped.deliveries.push({ files, id: files.length <= $("#drop").dataset.together ? randomKey() : null });
});

// retryFailed makes the failed files wait again, and reads those again that could not be read.
async function retryFailed() {
  for (const d of dropped.deliveries.filter((d) => !d.closing)) {
    const renew = async (f) => {
      if (f.state !== "failed") return [f];
      return f.file ? [{ ...f, state: "waiting" }] : toSend(await f.again());
    };
    d.files = (await Promise.all(d.files.map(renew))).flat();
  }
}

// heldBack returns the deliveries whose files only wait for those that have failed.
const heldBack = () => dropped.deliveries.filter((d) => !isDue(d) && inState(d.files, "kept").length > 0);

let dropTimer;

function showDropSoon() {
  dropTimer ??= setTimeout(showDrop, 200);
}

function showDrop() {
  clearTimeout(dropTimer);
  dropTimer = null;
  const count = (n, noun) => `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;
  const files = droppedFiles(), all = count(files.length, "file");
  const sent = inState(files, "kept", "arrived").length, arrived = inState(files, "arrived").length;
  const busy = Boolean(dropped.stop || dropped.reading), halted = !busy && dropped.deliveries.some(isDue);
  const failed = inState(files, "failed"), held = !busy && heldBack().length > 0;
  const problems = [...dropped.unreadable, ...failed.map((f) => `${f.path}: ${f.error}`)];
  const whole = !halted && problems.length === 0;

  // An empty file has weight too, so that the bar moves.
  const weight = (f) => (f.file?.size ?? 0) + 1;
  const passed = (f) => (f.state === "waiting" || f.state === "sending" ? f.sent : weight(f));
  const sum = (of) => files.reduce((n, f) => n + of(f), 0);
  Object.assign($("#drop-bar"), { max: sum(weight) || 1, value: sum(passed), hidden: !busy });

  let verdict = `Only ${arrived.toLocaleString("en")} of ${all} arrived.`;
  let detail = halted || held ? dropped.halted : "";
  if (busy) {
    verdict = "Sending. Keep this page open.";
    detail = `${sent.toLocaleString("en")} of ${all} · ${Math.floor(100 * $("#drop-bar").position)} %`;
  } else if (whole && sent === 0) {
    verdict = "There were no files to send.";
  } else if (whole) {
    verdict = `Done: ${count(sent, "file")} arrived.`;
    detail = "You can close this page, or send more.";
  }
  if (held) detail += " What you choose together arrives together, so the others wait for the files below.";
  if (dropped.deliveries.some((d) => !d.id)) detail += " So many files arrive one by one, and not together.";
  if (!busy && dropped.emptyFolders) detail += ` Left out: ${count(dropped.emptyFolders, "empty folder")}.`;

  const shown = $("#drop-verdict"), list = $("#drop-problems");
  if (shown.textContent !== verdict) shown.textContent = verdict; // each change is read aloud
  shown.className = busy ? "lead" : whole ? "lead banner" : "lead banner bad";
  $("#drop-detail").textContent = detail;
  if (list.textContent !== problems.join("")) {
    list.replaceChildren(...problems.map((text) => element("li", { textContent: text })));
  }
  $("#drop-stop").hidden = !dropped.stop;
  $("#drop-again").hidden = busy || !halted && failed.length === 0;
  $("#drop-without").hidden = !held;
  $("#drop-room").hidden = true; // it is out of date
  $("#drop-state").hidden = false;
}

$("#drop-again")?.addEventListener("click", () => readAndSend(retryFailed));
$("#drop-without")?.addEventListener("click", () => {
  for (const d of heldBack()) d.closing = true;
  sendWaiting();
});
$("#drop-stop")?.addEventListener("click", () => {
  dropped.halted = "You have stopped the sending.";
  dropped.stop?.abort();
});

// What the node has kept counts against the link's limits until it is discarded.
const unfinished = () => dropped.deliveries.filter((d) => inState(d.files, "kept").length > 0);
addEventListener("beforeunload", (event) => unfinished().length > 0 && event.preventDefault());
addEventListener("pagehide", () => {
  for (const d of unfinished()) fetch(linkPath(), { method: "DELETE", headers: { "Wakefs-Delivery": d.id }, keepalive: true });
});
