// A video or sound that the browser cannot play

function showUnplayable() {
  if ($("#unplayable")) $("#unplayable").hidden = !$(".preview").error;
}

for (const type of ["error", "loadedmetadata"]) document.addEventListener(type, showUnplayable, true);
showUnplayable();
