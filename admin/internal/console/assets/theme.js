// Runs before the first paint, so that a saved theme does not flash.
{
  const root = document.documentElement;
  const key = "outrider.theme";
  root.classList.add("js");

  document.addEventListener("click", ({ target }) => {
    if (!(target instanceof Element) || !target.closest("#theme")) return;
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    root.dataset.theme = (root.dataset.theme || system) === "dark" ? "light" : "dark";
    localStorage.setItem(key, root.dataset.theme === system ? "" : root.dataset.theme);
  });

  root.dataset.theme = localStorage.getItem(key) ?? "";
}
