// Shows a tooltip with the values of the curves under the pointer. The rest of the page works without this script.
"use strict";
const tip = document.getElementById("tip");

// parseScale parses "lo hi linear|log unit" and returns a function that formats the value at a position p from 0 to 1.
function parseScale(text) {
  const [lo, hi, kind, unit] = text.split(" ");
  const a = Number(lo), b = Number(hi);
  const at = p => kind === "log" ? a * Math.pow(b / a, p) : a + p * (b - a);
  const percent = unit === "%";
  return p => Number(at(p).toPrecision(3)).toLocaleString("en", {maximumSignificantDigits: 3}) + (unit ? (percent ? "" : " ") + unit : "");
}

// pathPoints returns the points of an SVG path, in thousandths of the chart's size.
function pathPoints(path) {
  return Array.from(path.getAttribute("d").matchAll(/[ML]([-\d.]+) ([-\d.]+)/g), m => [Number(m[1]), Number(m[2])]);
}

function nearestPoint(list, x) {
  let low = 0, high = list.length - 1;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (list[middle][0] < x) low = middle; else high = middle;
  }
  return x - list[low][0] < list[high][0] - x ? list[low] : list[high];
}

const cursor = document.createElementNS("http://www.w3.org/2000/svg", "line");
cursor.setAttribute("class", "cursor");
cursor.setAttribute("y2", "100%");
let pointer = null; // the last pointermove event

function hideTooltip() {
  tip.hidden = true;
  cursor.remove();
}

// updateTooltip parses the chart on every call, because a live page changes under the pointer.
function updateTooltip() {
  const frame = pointer && pointer.target.isConnected && pointer.target.closest(".frame");
  const plot = frame && frame.querySelector("svg.curves");
  if (!plot) return hideTooltip();
  const chart = plot.parentNode, box = chart.getBoundingClientRect();
  const x = 1000 * (pointer.clientX - box.left) / box.width;
  const curves = Array.from(plot.querySelectorAll("path.line"), p => ({name: p.dataset.name, points: pathPoints(p)})).filter(c => c.points.length);
  if (x < -20 || x > 1020 || !curves.length) return hideTooltip();
  const showX = parseScale(plot.dataset.x), showY = parseScale(plot.dataset.y);
  const rows = curves.map(c => [c.name, nearestPoint(c.points, x)]);
  const at = rows.reduce((best, row) => Math.abs(row[1][0] - x) < Math.abs(best - x) ? row[1][0] : best, Infinity);
  tip.textContent = showX(at / 1000) + rows.map(([name, p]) => "\n" + name + "  " + showY(1 - p[1] / 1000)).join("");
  tip.hidden = false;
  tip.style.left = Math.min(pointer.clientX + 14, window.innerWidth - tip.offsetWidth - 6) + "px";
  tip.style.top = Math.max(6, pointer.clientY - tip.offsetHeight - 10) + "px";
  cursor.setAttribute("x1", at / 10 + "%");
  cursor.setAttribute("x2", at / 10 + "%");
  chart.append(cursor);
}
document.addEventListener("pointermove", event => { pointer = event; updateTooltip(); });
document.documentElement.addEventListener("pointerleave", () => { pointer = null; hideTooltip(); });
