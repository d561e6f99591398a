// The menus of files and folders

let menuButton; // that has opened the last menu

const menuItems = (menu) => $$("a, button", menu).filter((item) => item.checkVisibility());

// openMenu shows a menu below its button, or above if there is no room. The place is kept on the
// root element, which live updates leave alone.
function openMenu(menu, button) {
  menuButton = button;
  button.focus();
  menu.showPopover();
  const { top, bottom, right } = button.getBoundingClientRect(), { style } = document.documentElement;
  const y = bottom + menu.offsetHeight + 8 < innerHeight ? bottom + 4 : top - menu.offsetHeight - 4;
  style.setProperty("--menu-top", `${Math.max(y, 4)}px`);
  style.setProperty("--menu-left", `${Math.max(right - menu.offsetWidth, 4)}px`);
  menuItems(menu)[0].focus();
}

// rowMenu aims the menu that all rows share at one of them.
function rowMenu(row) {
  const menu = $("#row-menu"), { value: item, ariaLabel: name } = $("input", row);
  const isFolder = !!$(".folder", row), isLink = !!$(".link", row), closed = "closed" in row.dataset;
  const hidden = { "/download": closed || isFolder || isLink, "/zip": closed || !isFolder, "/permissions": isLink };
  menu.ariaLabel = `Actions for ${name}`;
  $("bdi", menu).textContent = name;
  for (const link of $$("[data-route]", menu)) {
    link.href = site(link.dataset.route) + menu.dataset.base + item;
    link.hidden = hidden[link.dataset.route];
  }
  for (const button of $$(".changes", menu)) button.hidden = "fixed" in row.dataset;
  for (const input of $$("#row-menu [name=item], #row-rename [name=item]")) input.value = item;
  for (const input of $$("#row-rename [name=to]")) input.value = name;
  return menu;
}

// openPrompt selects a name without its extension, so that typing replaces only that.
function openPrompt(prompt) {
  $(".form-error", prompt)?.remove();
  prompt.showPopover();
  const input = $("[name=to]", prompt), dot = input?.value.lastIndexOf(".");
  input?.setSelectionRange(0, dot > 0 ? dot : input.value.length);
}

document.addEventListener("click", (event) => {
  const { target } = event;
  if (target.matches(".more") && !$(".menu:popover-open")) {
    event.preventDefault();
    openMenu(target.popoverTargetElement ?? rowMenu(target.closest("tr")), target);
  } else if (target.matches(".menu :is(a, button)")) {
    target.closest(".menu").hidePopover();
    menuButton?.focus();
    if (!target.popoverTargetElement) return;
    event.preventDefault();
    openPrompt(target.popoverTargetElement);
  }
});

document.addEventListener("keydown", (event) => {
  const menu = $(".menu:popover-open"), tab = event.shiftKey ? -1 : 1;
  const step = { ArrowDown: 1, ArrowUp: -1, Tab: tab }[event.key];
  if (!menu || !step) return;
  event.preventDefault();
  const items = menuItems(menu);
  items.at((items.indexOf(event.target) + step) % items.length).focus();
});
