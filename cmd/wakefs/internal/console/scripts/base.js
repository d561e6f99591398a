// What the other scripts share. The node joins all files of this folder, in the order of their
// names. Text from users goes into the page only as textContent.
"use strict";

const $ = (selector, root = document) => root.querySelector(selector);
const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];

function element(tag, properties, ...children) {
  const e = Object.assign(document.createElement(tag), properties);
  e.append(...children);
  return e;
}

// showLocalTimes rewrites the server's times in UTC. Those of today lose their date.
function showLocalTimes(root) {
  const two = (n) => String(n).padStart(2, "0");
  const day = (t) => `${t.getFullYear()}-${two(t.getMonth() + 1)}-${two(t.getDate())}`;
  for (const e of $$("time", root)) {
    const t = new Date(e.dateTime), clock = `${two(t.getHours())}:${two(t.getMinutes())}`;
    e.title = e.textContent;
    e.textContent = day(t) === day(new Date()) ? `${clock}:${two(t.getSeconds())}` : `${day(t)} ${clock}`;
  }
  for (const e of $$("[data-clock]", root)) {
    e.textContent = new Date(Number(e.dataset.clock)).toTimeString().slice(0, 5);
  }
}

// site returns the URL of one of the console's paths, which a proxy may serve below a prefix. The
// attributes href, src, action and formaction have the prefix already.
const site = (path) => (document.body.dataset.prefix ?? "") + path;

document.documentElement.classList.add("js");
showLocalTimes(document);
