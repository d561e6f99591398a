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
  form.addEventListener("click", ({ target }) => target.dataset.line && setTimeout(goTo, 0, target.dataset));
  form.addEventListener("page", (event) => {
    event.preventDefault();
    for (const id of ["#base", "#response", "#gutter"]) patch($(id), $(id, event.detail));
    scrollTo(0, 0);
  });
  form.addEventListener("done", () => (unsaved = false));
  addEventListener("beforeunload", (event) => unsaved && event.preventDefault());
}

if ($("[data-editor]")) assistEditor($("[data-editor]"));
