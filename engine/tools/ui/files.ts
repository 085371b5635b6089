import { sha256 } from "../../io/crypto/sha256.ts";
import { bundleScript } from "../../io/runtime/bundler.ts";
import type { HttpAnswer, HttpRequest } from "../../server/net/http.ts";
import { FILES, SCRIPTS } from "./browser_sources.mjs";
import { Refusal } from "./refusal.ts";

/** Of the sources while they are put together; it is on no disk. */
const FOLDER = "/millrace-page";

/** What a browser loads. The script is made from its sources once, in memory and beside the loop. */
export class PageFiles {
  #script: Promise<string> | null = null;

  /** Throws Refusal. */
  async answer({ headers, method, path }: HttpRequest): Promise<HttpAnswer> {
    // Begun with the first file, so that it is there when the browser asks for it.
    this.#script ??= buildScript();
    this.#script.catch(() => {});
    const file =
      path === "/page.js" ? { type: "text/javascript", text: await this.#script } : FILES.get(path);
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

function buildScript(): Promise<string> {
  const sources = Object.entries(SCRIPTS).map(([name, text]) => [`${FOLDER}/${name}.ts`, text] as const);
  return bundleScript(`${FOLDER}/main.ts`, Object.fromEntries(sources));
}
