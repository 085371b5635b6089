import { chromium } from "playwright-core";
import type { Browser } from "playwright-core";
import { PEER_START, retry } from "../programs/retry.ts";

export const CHROMIUM = Bun.which("chromium") ?? Bun.which("chromium-browser") ?? Bun.which("google-chrome");

/** With these flags, Chromium resolves no host other than 127.0.0.1. */
export const CHROMIUM_FLAGS = [
  "--no-proxy-server",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--disable-gpu",
];

export function startChromium(): Promise<Browser> {
  return retry("start of Chromium", PEER_START, () =>
    chromium.launch({ executablePath: CHROMIUM!, args: CHROMIUM_FLAGS }),
  );
}
