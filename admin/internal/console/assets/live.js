// Applies the page updates that the server sends as server-sent events.

const PAUSED = "outrider.paused";
const RECONNECT_MS = 3000;
const SILENCE_MS = 30000; // longer than a refresh interval plus the server's query timeout

const button = document.getElementById("live");
/** @type {EventSource | undefined} */
let source;
let timer = 0;
let failures = 0;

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

/** @param {MessageEvent<string>} event */
function update(event) {
  failures = 0;
  schedule(reconnect, SILENCE_MS);
  if (isInUse()) return show("On hold");
  show("Live");
  const page = new DOMParser().parseFromString(JSON.parse(event.data), "text/html");
  for (const region of document.querySelectorAll("[data-live]")) {
    patch(region, page.getElementById(region.id) ?? region);
  }
}

/**
 * @param {() => void} action
 * @param {number} delay in milliseconds
 */
function schedule(action, delay) {
  clearTimeout(timer);
  timer = window.setTimeout(action, delay);
}

// The server ends each stream after a few minutes, so one failure is normal.
function reconnect() {
  disconnect();
  if (++failures > 1) show("Offline");
  schedule(connect, failures > 1 ? RECONNECT_MS : 0);
}

function disconnect() {
  source?.close();
  clearTimeout(timer);
}

function connect() {
  disconnect();
  if (sessionStorage.getItem(PAUSED)) return show("Paused");
  if (document.hidden) return; // browsers allow only six HTTP/1.1 connections to a host
  if (failures <= 1) show("Live");
  source = new EventSource(location.href);
  source.onmessage = update;
  source.onerror = reconnect;
  schedule(reconnect, SILENCE_MS);
}

if (button) {
  button.addEventListener("click", () => {
    sessionStorage.setItem(PAUSED, sessionStorage.getItem(PAUSED) ? "" : "yes");
    connect();
  });
  document.addEventListener("visibilitychange", connect);
  addEventListener("pagehide", disconnect);
  addEventListener("pageshow", connect);
}
