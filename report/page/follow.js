
// Polls the node every second and patches the DOM in place. Unchanged nodes are not touched, so nothing flickers, and the
// scroll position and selection are preserved.
const pollInterval = 1000, fetchTimeout = 4000; // milliseconds
const main = document.querySelector("main");
const staleWarning = document.createElement("p");
staleWarning.className = "alert";
staleWarning.setAttribute("role", "alert");
let lastResponseTime = Date.now(), finished = false, unauthorised = false;

// patchNode makes the DOM node old equal to fresh, which has the same node name.
function patchNode(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const a of Array.from(old.attributes)) if (!fresh.hasAttribute(a.name)) old.removeAttribute(a.name);
  for (const a of fresh.attributes) if (old.getAttribute(a.name) !== a.value) old.setAttribute(a.name, a.value);
  patchChildren(old, fresh);
}

function patchChildren(old, fresh) {
  const want = Array.from(fresh.childNodes);
  want.forEach((child, i) => {
    const existing = old.childNodes[i];
    if (!existing) old.append(child);
    else if (existing.nodeName === child.nodeName && existing.id === child.id) patchNode(existing, child);
    else existing.replaceWith(child);
  });
  while (old.childNodes.length > want.length) old.lastChild.remove();
}

let pollTimer = 0; // timer of the next poll

async function poll() {
  clearTimeout(pollTimer);
  const query = location.search;
  try {
    const response = await fetch("main" + query, {cache: "no-store", signal: AbortSignal.timeout(fetchTimeout)});
    unauthorised = response.status === 401;
    if (!response.ok) throw new Error(response.status);
    const fresh = document.createElement("main");
    const parsed = new DOMParser().parseFromString("<main>" + await response.text() + "</main>", "text/html");
    if (query !== location.search) return; // the reader has navigated meanwhile, which started another poll
    fresh.replaceChildren(...parsed.querySelector("main").childNodes);
    cursor.remove();
    staleWarning.remove();
    patchChildren(main, fresh);
    lastResponseTime = Date.now();
    finished = document.querySelector("[data-over]") !== null;
    updateTooltip();
  } catch {
    showStaleWarning();
  }
  pollTimer = setTimeout(poll, pollInterval);
}

// showStaleWarning warns that the page is out of date.
function showStaleWarning() {
  const seconds = Math.round((Date.now() - lastResponseTime) / 1000);
  if (seconds < 2) return;
  staleWarning.textContent = unauthorised
    ? "This node requires the access token again: reopen the page with ?token=..."
    : finished
    ? "The run is over and this node has ended. The page shows the final state."
    : `This node has not answered for ${seconds} s. The page shows its last response. Other nodes may still be running; their addresses are below.`;
  if (!staleWarning.isConnected) main.firstElementChild.append(staleWarning);
}
pollTimer = setTimeout(poll, pollInterval);

// navigate shows other rows of a table by patching the page in place, instead of reloading it.
function navigate(address) {
  history.pushState(null, "", address);
  poll();
}
main.addEventListener("click", event => {
  const link = event.target.closest("a[href^='?']");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  navigate(link.getAttribute("href"));
});
main.addEventListener("submit", event => {
  event.preventDefault();
  navigate("?" + new URLSearchParams(new FormData(event.target)) + "#clients");
});
addEventListener("popstate", poll);
