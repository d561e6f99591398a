// Forms and buttons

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
