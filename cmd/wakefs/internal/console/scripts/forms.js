// Forms and buttons
//
// POST forms are sent by fetch, so that the browser's history has no entry that would send one
// again. A form or button with data-native is left to the browser. Unless the response leads to
// another page, the document gets the event "answered" once it is shown. The form gets "done"
// before a redirect, and "page" with any other page, which it may show in its own way.
//
// A form sends one request at a time. That of a button with data-abortable changes nothing, and so
// another button of the form aborts it.

const parsePage = (html) => new DOMParser().parseFromString(html, "text/html");

// A browser may refuse storage, or have no room. store reports whether it has kept the value.
function store(area, key, value) {
  try {
    if (value === null) window[area].removeItem(key);
    else window[area].setItem(key, JSON.stringify(value));
    return true;
  } catch {
    return false;
  }
}

function stored(area, key) {
  try {
    return JSON.parse(window[area].getItem(key));
  } catch {
    return null;
  }
}

// showDialog shows a question, an outcome or a failure above the page.
function showDialog(content) {
  const dialog = element("dialog", { className: "modal" }, content);
  const heading = $("h1", content);
  dialog.ariaLabel = heading.textContent;
  heading.tabIndex = -1; // it takes the focus, so that a second Enter confirms nothing
  dialog.onclose = () => {
    dialog.remove();
    if ($("[data-done]", content)) navigate($("[data-done]", content).href);
  };
  document.body.append(dialog);
  dialog.showModal();
  heading.focus();
}

// showError shows an error in the form that has caused it, or else as a dialog.
function showError(form, button, ...content) {
  const error = element("div", { className: "form-error banner bad", role: "alert" }, ...content);
  const apart = button && !form.contains(button);
  const place = apart ? button.closest("dialog, [popover]") ?? button.parentElement : form;
  if (!place?.checkVisibility()) {
    const close = element("button", {}, "Close");
    close.dataset.close = "";
    const heading = element("h1", {}, "That did not work");
    showDialog(element("div", { className: "card dialog" }, heading, error, close));
    return;
  }
  error.dataset.local = "";
  place.insertBefore(error, $(":scope > .actions, :scope > [data-errors]", place));
  error.scrollIntoView({ block: "nearest" });
}

// showPage puts a page that results from a POST in the place of the present one.
function showPage(page) {
  const focused = document.activeElement.id;
  document.title = page.title;
  $("#notice")?.remove();
  $("#main").replaceWith($("#main", page));
  $("#main").dataset.keep = ""; // live updates are of the page that was here
  scrollTo(0, 0);
  ($("#main [autofocus]") ?? document.getElementById(focused))?.focus();
}

// navigate loads a page, even if it is the present one.
function navigate(to) {
  const url = new URL(to, location);
  location.assign(url);
  if (url.hash && url.href === location.href) location.reload();
}

function showResponse(form, button, response, page) {
  if (response.status === 401 || response.type === "opaqueredirect") {
    const link = element("a", { href: loginPage }, "Log in again");
    showError(form, button, "Your login has ended. ", link);
    return;
  }
  if (!$("#main", page)) { // from a proxy, for example
    showError(form, button, `The server has responded with status ${response.status}. ${unsure}`);
    return;
  }
  if ($("[data-failure]", page)) {
    showError(form, button, ...$$("[data-failure] > p:not(.actions)", page));
    return;
  }
  showLocalTimes(page);
  for (const f of $$("form[method=post]:not([action])", page)) {
    f.setAttribute("action", response.url);
  }
  const handled = !form.dispatchEvent(new CustomEvent("page", { detail: page, cancelable: true }));
  if (handled) return;
  for (const dialog of $$("dialog[open]")) dialog.close();
  if ($("[data-modal]", page)) showDialog($("[data-modal]", page));
  else showPage(page);
}

const unsure = "Check whether the action has taken effect before you try again.";

async function sendForm(form, button, attribute) {
  const fields = new FormData(form, button), busy = button ?? form;
  let response, page;
  const abort = new AbortController();
  form.sending = { button, abort };
  busy.ariaBusy = "true";
  for (const error of $$(".form-error")) error.remove();
  try {
    response = await fetch(attribute("action") ?? "", {
      method: "POST",
      headers: { "Wakefs-Script": "yes" },
      body: attribute("enctype") === "multipart/form-data" ? fields : new URLSearchParams(fields),
      redirect: "manual",
      signal: abort.signal,
    });
    page = parsePage(await response.text());
  } catch {
    if (abort.signal.aborted) return void (busy.ariaBusy = null);
    showError(form, button, `The node does not answer. ${unsure}`);
  }
  const to = page && response.headers.get("Wakefs-Location");
  if (to) {
    store("sessionStorage", "notice", $("#notice", page)?.outerHTML ?? null);
    form.dispatchEvent(new Event("done"));
    navigate(to);
    await new Promise((resolve) => setTimeout(resolve, 5000)); // the user may choose to stay
  }
  form.sending = null;
  busy.ariaBusy = null;
  if (to) return;
  if (page) showResponse(form, button, response, page);
  document.dispatchEvent(new Event("answered"));
}

// On the window, this comes after the listeners that may prevent it.
addEventListener("submit", (event) => {
  const { target: form, submitter: button } = event;
  // A field named "action" or "method" hides the form's property.
  const attribute = (name) => button?.getAttribute("form" + name) ?? form.getAttribute(name);
  const native = form.hasAttribute("data-native") || button?.hasAttribute("data-native");
  if (event.defaultPrevented || native || attribute("method") !== "post") return;
  event.preventDefault();
  const earlier = form.sending;
  if (earlier && (earlier.button === button || !earlier.button?.hasAttribute("data-abortable"))) return;
  earlier?.abort.abort();
  sendForm(form, button, attribute);
});

document.addEventListener("click", (event) => {
  const { copy, back, close } = event.target.dataset ?? {};
  const dialog = event.target.closest("dialog");
  if (copy) {
    getSelection().selectAllChildren(document.getElementById(copy));
    if (document.execCommand("copy")) event.target.textContent = "Copied"; // also without TLS
  } else if (close !== undefined && dialog) {
    event.preventDefault();
    dialog.close();
  } else if (back !== undefined && history.length > 1) {
    event.preventDefault();
    history.back();
  }
});

// Back must not lead to a question that has been answered, or to a secret.
addEventListener("pagehide", () => $$(".modal").forEach((dialog) => dialog.remove()));

// showNotice shows what the last action has done. It takes the focus, so that it is read aloud.
function showNotice() {
  const html = stored("sessionStorage", "notice");
  store("sessionStorage", "notice", null);
  if (html) $("#main").before($("#notice", parsePage(html)));
  $("#notice")?.focus();
}

showNotice();
