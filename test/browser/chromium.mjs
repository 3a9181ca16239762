import { existsSync } from "node:fs";
import path from "node:path";
import { chromium } from "playwright-core";

/** Starts the browser that CHROMIUM names, or else the one in PATH. */
export function launch() {
  const directories = process.env.PATH?.split(path.delimiter) ?? [];
  const candidates = ["chromium", "chromium-browser", "google-chrome"].flatMap((name) => directories.map((dir) => path.join(dir, name)));
  const executablePath = process.env.CHROMIUM || candidates.find(existsSync);
  if (!executablePath) throw new Error("Chromium is not in PATH; install it, or set CHROMIUM to its path");
  // Only loopback is reachable, so the browser's own background requests go nowhere.
  const offline = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";
  return chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic", "--no-proxy-server", offline] });
}
