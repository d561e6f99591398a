// The page of an upload link

// dropped has all files that were chosen on this page. The state of each is waiting, sending, sent
// or failed. Its key lets the node recognize a file whose response was lost.
const dropped = { files: [], emptyFolders: 0, unreadable: [], reading: 0, stop: null, halted: "" };

// putDropped makes one request for a file, and returns its status, which is 0 if there is none.
function putDropped(f, query, body, signal) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest(), abort = () => request.abort();
    const path = f.path.split("/").map(encodeURIComponent).join("/");
    request.open("PUT", `${location.pathname.replace(/\/+$/, "")}/${path}?${query}`);
    request.setRequestHeader("Content-Type", "application/octet-stream");
    request.setRequestHeader("Idempotency-Key", f.key);
    request.upload.onprogress = (event) => {
      f.sent = event.loaded;
      showDropSoon();
    };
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

async function sendDropped(f, signal) {
  const large = 64 << 10; // a browser may not show the response to a longer body that is refused
  f.state = "sending";
  let answer = { status: 204 };
  if (f.file.size > large) answer = await putDropped(f, `check=${f.file.size}`, null, signal);
  if (answer.status === 204) answer = await putDropped(f, `modified=${f.file.lastModified}`, f.file, signal);
  f.sent = 0;

  const { status, text } = answer;
  if (status === 200 || status === 201) {
    f.state = "sent";
  } else if (status === 0 && !(await isReadable(f.file))) {
    Object.assign(f, { state: "failed", problem: "It cannot be read, or has changed. Choose it again." });
  } else if (status === 0 || status === 429 || status >= 500 && status !== 507) {
    f.state = "waiting"; // the others would fail too
    dropped.halted ||= status ? text : "The connection broke.";
  } else {
    Object.assign(f, { state: "failed", problem: text });
  }
  showDropSoon();
}

const isReadable = (file) => file.slice(0, 1).arrayBuffer().then(() => true, () => false);

// sendWaiting sends files, three at a time, until none waits or the sending is halted.
async function sendWaiting() {
  if (dropped.stop) return;
  const next = () => !dropped.halted && dropped.files.find((f) => f.state === "waiting");
  dropped.stop = new AbortController();
  dropped.halted = "";
  uploading++;
  showDrop();
  while (next()) {
    await Promise.all([1, 2, 3].map(async () => {
      for (let f = next(); f; f = next()) await sendDropped(f, dropped.stop.signal);
    }));
  }
  uploading--;
  dropped.stop = null;
  showDrop();
}

// dropFiles takes a promise of paths with their files, as upload does.
async function dropFiles(list) {
  dropped.reading++;
  showDrop();
  try {
    for (const { path, file } of await list) {
      const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
      if (file) dropped.files.push({ path, file, key, state: "waiting", sent: 0 });
      else dropped.emptyFolders++;
    }
  } catch (error) {
    dropped.unreadable.push(`Some files cannot be read, and were not sent: ${error.message}`);
  }
  dropped.reading--;
  sendWaiting();
}

let dropTimer;

function showDropSoon() {
  dropTimer ??= setTimeout(showDrop, 200);
}

function showDrop() {
  clearTimeout(dropTimer);
  dropTimer = null;
  const count = (n, noun) => `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;
  const inState = (state) => dropped.files.filter((f) => f.state === state);
  const all = count(dropped.files.length, "file"), sent = inState("sent").length, failed = inState("failed");
  const busy = Boolean(dropped.stop || dropped.reading), halted = !busy && inState("waiting").length > 0;
  const problems = [...dropped.unreadable, ...failed.map((f) => `${f.path}: ${f.problem}`)];
  const whole = !halted && problems.length === 0;

  // An empty file has weight too, so that the bar moves.
  const weight = (f) => f.file.size + 1, passed = (f) => (f.state === "sent" || f.state === "failed" ? weight(f) : f.sent);
  const sum = (of) => dropped.files.reduce((n, f) => n + of(f), 0);
  Object.assign($("#drop-bar"), { max: sum(weight) || 1, value: sum(passed), hidden: !busy });

  let verdict = `Only ${sent.toLocaleString("en")} of ${all} arrived.`;
  let detail = halted ? dropped.halted : "";
  if (busy) {
    verdict = "Sending. Keep this page open.";
    detail = `${sent.toLocaleString("en")} of ${all} · ${Math.floor(100 * $("#drop-bar").position)} %`;
  } else if (whole && sent === 0) {
    verdict = "There were no files to send.";
  } else if (whole) {
    verdict = `Done: ${count(sent, "file")} arrived.`;
    detail = "You can close this page, or send more.";
  }
  if (!busy && dropped.emptyFolders) detail += ` Left out: ${count(dropped.emptyFolders, "empty folder")}.`;

  const shown = $("#drop-verdict"), list = $("#drop-problems");
  if (shown.textContent !== verdict) shown.textContent = verdict; // each change is read aloud
  shown.className = busy ? "lead" : whole ? "lead banner" : "lead banner bad";
  $("#drop-detail").textContent = detail;
  if (list.children.length !== problems.length) {
    list.replaceChildren(...problems.map((text) => element("li", { textContent: text })));
  }
  $("#drop-stop").hidden = !dropped.stop;
  $("#drop-again").hidden = !halted;
  $("#drop-room").hidden = true; // it is out of date
  $("#drop-state").hidden = false;
}

$("#drop-again")?.addEventListener("click", sendWaiting);
$("#drop-stop")?.addEventListener("click", () => {
  dropped.halted = "You have stopped the sending.";
  dropped.stop?.abort();
});
