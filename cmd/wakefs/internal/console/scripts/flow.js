// The flow picture

// travel moves a label with the file's name along the edges of a function that has been called.
async function travel(box) {
  const travelers = $("#travelers"), path = box.dataset.path;
  if (matchMedia("(prefers-reduced-motion: reduce)").matches || box.getBoundingClientRect().width === 0) return;
  const edges = $$(".edge").filter((e) => e.dataset.function === box.dataset.name);
  const inputs = edges.filter((e) => e.dataset.from);
  const input = inputs.findLast((e) => path.startsWith(e.dataset.from)) ?? inputs[0];
  const name = [...path.slice(path.lastIndexOf("/") + 1)];
  const text = name.length > 16 ? name.slice(0, 15).join("") + "…" : name.join("") || "•";
  if (input) await slide(travelers, input, text);
  for (const edge of edges.filter((e) => e.dataset.to)) slide(travelers, edge, text);
}

async function slide(layer, edge, text) {
  const svg = (tag, attributes) => {
    const e = document.createElementNS(layer.namespaceURI, tag);
    for (const name in attributes) e.setAttribute(name, attributes[name]);
    return e;
  };
  const width = 20 + 7.5 * text.length, label = svg("text", { y: 4 }), traveler = svg("g", {});
  label.textContent = text;
  traveler.append(svg("rect", { x: -width / 2, y: -11, width, height: 22, rx: 11 }), label);
  const steps = 20, frames = [];
  for (let i = 0; i <= steps; i++) {
    const { x, y } = edge.getPointAtLength(edge.getTotalLength() * i / steps);
    frames.push({ transform: `translate(${x}px, ${y}px)`, opacity: i % steps ? 1 : 0 });
  }
  layer.append(traveler);
  await traveler.animate(frames, { duration: 1100, easing: "ease-in-out" }).finished;
  traveler.remove();
}
