import { sha256 } from "../../io/crypto/sha256.ts";
import type { HttpResponse, HttpRequest } from "../../server/net/http.ts";
import { FILES } from "./browser_sources.mjs";
import { buildScript } from "./browser_script.ts";
import { Refusal } from "./refusal.ts";

/** Serves the static files. The script is bundled once, in memory and off the event loop. */
export class UiFiles {
  #script: Promise<string> | null = null;

  /** Throws Refusal. */
  async respond({ headers, method, path }: HttpRequest): Promise<HttpResponse> {
    // Start bundling on the first request, so that the script is ready when the browser requests it.
    this.#script ??= buildScript();
    this.#script.catch(() => {});
    const file = path === "/page.js" ? { type: "text/javascript", text: await this.#script } : FILES.get(path);
    if (file === undefined || (method !== "GET" && method !== "HEAD")) {
      throw new Refusal("missing", "there is no such page");
    }
    const tag = `"${sha256(file.text).slice(0, 16)}"`;
    const about = { "Content-Type": `${file.type}; charset=utf-8`, "Cache-Control": "no-cache", ETag: tag };
    return headers.get("if-none-match") === tag
      ? { status: "304 Not Modified", headers: about, body: "" }
      : { status: "200 OK", headers: about, body: file.text };
  }
}
