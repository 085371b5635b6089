/** See bun/web.ts. `fetch` takes no key or trust store here. */
import { readFile } from "node:fs/promises";
import * as http from "node:http";
import * as https from "node:https";
import { Readable } from "node:stream";
import type { WebRequest } from "../web_request.ts";

const FORM_HEADER = { "content-type": "application/x-www-form-urlencoded" };
/** `Response` refuses a body with these. */
const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

export async function requestOnce(url: URL, { form, headers, signal, tls }: WebRequest): Promise<Response> {
  const options = {
    ...tls,
    signal,
    // A pooled connection would keep using the old keys after a rotation.
    agent: false,
    method: form === undefined ? "GET" : "POST",
    headers: { ...headers, ...(form !== undefined && FORM_HEADER) },
  };
  const message = await new Promise<http.IncomingMessage>((resolve, reject) => {
    (url.protocol === "https:" ? https : http).request(url, options, resolve).on("error", reject).end(form?.toString());
  });
  const {
    headers: { location },
    statusCode: status = 0,
  } = message;
  const body = WITHOUT_BODY.has(status) ? null : (Readable.toWeb(message) as unknown as ReadableStream);
  return new Response(body, { status, headers: location ? { location } : {} });
}

export function readFileAt(url: URL): Promise<string> {
  return readFile(url, "utf8");
}
