// Updates a live page by requesting it again.

const PAUSED = "outrider.paused";
const TIMEOUT_MS = 30000; // longer than the server's query timeout

const button = document.getElementById("live");
let updates = new AbortController();

/** @param {"Live" | "Paused" | "On hold" | "Offline"} state */
function show(state) {
  if (!button) return;
  button.textContent = state;
  button.classList.toggle("good", state === "Live");
  button.classList.toggle("bad", state === "Offline");
  document.getElementById("stale")?.toggleAttribute("hidden", state !== "Offline");
}

/**
 * Replaces only the nodes that differ, which preserves focus and scroll positions.
 * @param {ChildNode} current
 * @param {ChildNode} next
 */
function patch(current, next) {
  if (current.isEqualNode(next)) return;
  const children = [...next.childNodes];
  if (current.childNodes.length === children.length && current.cloneNode().isEqualNode(next.cloneNode())) {
    [...current.childNodes].forEach((child, i) => patch(child, children[i]));
  } else {
    current.replaceWith(next);
  }
}

/** @returns {boolean} whether an update would move something that the user has selected */
function isInUse() {
  const selected = "#content :is(:checked, :active, [aria-busy], tr :focus-visible, article :focus-visible)";
  return document.querySelector(selected) !== null || getSelection()?.isCollapsed === false;
}

/**
 * Requests the page. If the user may no longer see it, the browser reloads it and so shows the sign-in page.
 * @param {AbortSignal} stopped
 * @returns {Promise<Document | undefined>} undefined if the console did not answer with the page
 */
async function request(stopped) {
  const signal = AbortSignal.any([stopped, AbortSignal.timeout(TIMEOUT_MS)]);
  const response = await fetch(location.href, { headers: { "Outrider-Update": "1" }, redirect: "manual", signal });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  // A live page can itself have the status 403, for a filter on a masked value.
  const refused = [401, 403].includes(response.status) && !page.getElementById("live");
  if (refused || response.type === "opaqueredirect") location.reload();
  return page.querySelector("#content[data-live]") ? page : undefined;
}

/** @param {Document} page */
function apply(page) {
  if (isInUse()) return show("On hold");
  show("Live");
  for (const region of document.querySelectorAll("[data-live]")) {
    patch(region, page.getElementById(region.id) ?? region);
  }
}

// One failure is not reported, because a reload of the configuration can cause it.
async function restart() {
  updates.abort();
  if (sessionStorage.getItem(PAUSED)) return show("Paused");
  if (document.hidden) return;
  if (button?.textContent === "Paused") show("Live");
  const { signal } = (updates = new AbortController());
  for (let failures = 0; ; ) {
    await new Promise((resolve) => setTimeout(resolve, Number(button?.dataset.interval)));
    const page = await request(signal).catch(() => undefined);
    if (signal.aborted) return;
    failures = page ? 0 : failures + 1;
    if (page) apply(page);
    else if (failures > 1) show("Offline");
  }
}

if (button) {
  show("Live");
  button.addEventListener("click", () => {
    sessionStorage.setItem(PAUSED, sessionStorage.getItem(PAUSED) ? "" : "yes");
    void restart();
  });
  document.addEventListener("visibilitychange", restart);
  addEventListener("pagehide", () => updates.abort());
  addEventListener("pageshow", restart);
}
