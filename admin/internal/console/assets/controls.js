// Keyboard shortcuts, equivalent commands and protection from double clicks.

const ROW = "main tbody tr, main article";

/**
 * @param {string} selector
 * @param {ParentNode | null} scope
 * @returns {HTMLElement | null}
 */
function find(selector, scope = document) {
  return scope?.querySelector(selector) ?? null;
}

/** @returns {Element | null} */
function currentRow() {
  return document.activeElement?.closest(ROW) ?? null;
}

/** @param {1 | -1} step */
function moveFocus(step) {
  const rows = [...document.querySelectorAll(ROW)].filter((row) => find("a", row));
  const index = rows.findIndex((row) => row === currentRow());
  find("a", rows[Math.max(0, index + step)] ?? null)?.focus();
}

function search() {
  const field = find("[type=search]");
  const events = find("#menu a:nth-of-type(2)")?.getAttribute("href");
  if (field) field.focus();
  else if (events) location.assign(`${events}#search`);
}

/** @type {Record<string, (() => void) | undefined>} */
const shortcuts = {
  "/": search,
  "?": () => find("#shortcuts")?.togglePopover(),
  j: () => moveFocus(1),
  k: () => moveFocus(-1),
  p: () => find("#live")?.click(),
  x: () => find("[type=checkbox]", currentRow())?.click(),
};

document.addEventListener("keydown", (event) => {
  const { target, key } = event;
  if (!(target instanceof HTMLElement) || event.ctrlKey || event.metaKey || event.altKey) return;
  if (key === "Escape") target.blur();
  const shortcut = shortcuts[key];
  if (!shortcut || target.matches("input:not([type=checkbox]), select, textarea")) return;
  event.preventDefault();
  shortcut();
});

/**
 * Adds the fields of a form to its equivalent command.
 * @param {HTMLFormElement} form
 */
function updateCommand(form) {
  const code = find("[data-command]", form);
  if (!code) return;
  const flags = [...form.querySelectorAll("input")]
    .filter((input) => "flag" in input.dataset && (input.value || input.required))
    .map((input) => ` --${input.name}='${input.value.replaceAll("'", "'\\''")}'`);
  code.textContent = code.dataset.command + flags.join("");
}

for (const form of document.forms) {
  updateCommand(form);
  form.addEventListener("input", () => updateCommand(form));
}

document.addEventListener("click", async ({ target }) => {
  if (!(target instanceof Element) || !target.matches("[data-copy]")) return;
  const code = find("code", target.parentElement);
  if (!code) return;
  try {
    await navigator.clipboard.writeText(code.textContent ?? "");
    target.textContent = "Copied";
    setTimeout(() => (target.textContent = "Copy"), 1500);
  } catch {
    getSelection()?.selectAllChildren(code); // the clipboard requires HTTPS or localhost
  }
});

document.addEventListener("submit", (event) => {
  const form = event.target;
  if (!(form instanceof HTMLFormElement) || form.method !== "post") return;
  if (form.ariaBusy) event.preventDefault();
  else void showSearchProgress(form);
  form.ariaBusy = "true";
});

/** @param {HTMLFormElement} form */
async function showSearchProgress(form) {
  const status = find("[data-progress]", form);
  while (status?.dataset.progress) {
    await new Promise((resolve) => setTimeout(resolve, 2000));
    if (!form.ariaBusy) return;
    const progress = await fetch(status.dataset.progress)
      .then((response) => response.json())
      .catch(() => ({}));
    if (progress.archives) status.textContent = `Searched ${progress.searched} of ${progress.archives} archives.`;
  }
}

// A sign-in link has its token in the fragment, which survives the redirect to the sign-in page.
function followSignInLink() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return;
  history.replaceState(null, "", location.pathname + location.search);
  const field = find("[name=token][type=password]");
  if (!(field instanceof HTMLInputElement)) return;
  field.value = token;
  field.form?.requestSubmit();
}

followSignInLink();
addEventListener("hashchange", followSignInLink);

// A page that answers a form names an address with the same content. The Back button returns to that address.
const address = find("[data-address]")?.dataset.address;
if (address) history.replaceState(null, "", address);

// The Back button can restore a page with a submitted form.
addEventListener("pageshow", () => {
  for (const form of document.forms) form.ariaBusy = null;
});

// On a phone, the menu scrolls sideways.
const menu = find("#menu");
menu?.scrollTo({ left: (find("[aria-current=true]", menu)?.offsetLeft ?? 0) - menu.clientWidth / 3 });
