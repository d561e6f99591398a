// Previews

document.addEventListener("keydown", ({ key, altKey, metaKey }) => {
  if (altKey || metaKey || $(":popover-open, dialog[open]")) return;
  $$(".stepper a").find((link) => link.ariaKeyShortcuts === key)?.click();
});

function showUnplayable() {
  if ($("#unplayable")) $("#unplayable").hidden = !$(".preview").error;
}

for (const type of ["error", "loadedmetadata"]) document.addEventListener(type, showUnplayable, true);
showUnplayable();
