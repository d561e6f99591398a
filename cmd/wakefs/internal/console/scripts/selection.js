// Selecting files

function acceptSelection() {
  const boxes = () => $$("#rows tbody input");
  let picked = new Set(), anchor;

  // show also ticks the rows that a live update has moved, which are new elements.
  function show() {
    const all = boxes();
    for (const box of all) box.checked = picked.has(box.value);
    picked = new Set(all.filter((box) => box.checked).map((box) => box.value));
    if (all.length === 0) return;
    const whole = picked.size === all.length;
    const otherPages = $("#whole input") ?? {};
    otherPages.checked &&= whole;
    let text = `${picked.size} selected` + (whole && $(".sum .pager") ? " on this page" : "");
    if (otherPages.checked) text = "All pages selected";
    if ($("#picked-count").textContent !== text) $("#picked-count").textContent = text;
    Object.assign($("#pick-all"), { checked: whole, indeterminate: picked.size > 0 && !whole });
  }
  function pick(some, on) {
    for (const { value } of some) picked[on ? "add" : "delete"](value);
    show();
  }

  document.addEventListener("click", ({ target, shiftKey }) => {
    if (target.id === "pick-all") return pick(boxes(), target.checked);
    if (target.name === "whole") return show();
    const row = target.closest("#rows tbody tr");
    if (!row || target.closest("a, button")) return;
    const all = boxes(), box = $("input", row), to = all.indexOf(box);
    let from = all.findIndex(({ value }) => value === anchor);
    if (!shiftKey || from < 0) from = to;
    else getSelection().removeAllRanges();
    anchor = box.value;
    pick(all.slice(Math.min(from, to), Math.max(from, to) + 1), !picked.has(box.value));
  });
  document.addEventListener("reset", ({ target }) => {
    if (target.id !== "picked") return;
    pick(boxes(), false);
    $("#pick-all")?.focus();
  });
  document.addEventListener("keydown", (event) => {
    const { target, key } = event, row = target.closest("#rows tbody tr");
    if (target.matches("input:not([type=checkbox])") || $(":popover-open, dialog[open]")) return;
    if (key === "Escape") {
      pick(boxes(), false);
    } else if (key === "a" && (event.ctrlKey || event.metaKey)) {
      pick(boxes(), true);
    } else if (key === "Delete" && $("#picked .i-trash")?.checkVisibility()) {
      $("#picked .i-trash").click();
    } else if (key === "Enter" && row && target.matches("input")) {
      $("a", row).click();
    } else if (row && (key === "ArrowDown" || key === "ArrowUp")) {
      const next = key === "ArrowDown" ? row.nextElementSibling : row.previousElementSibling;
      if (next) $(target.localName, next).focus();
      if (next && event.shiftKey) pick([$("input", row), $("input", next)], true);
    } else {
      return;
    }
    event.preventDefault();
  });
  new MutationObserver(show).observe($("#main"), { childList: true, subtree: true });
  addEventListener("pageshow", show);
}

if ($("#entries")) acceptSelection();
