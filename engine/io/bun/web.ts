/** Bun's web APIs: the HTTP client, and file URLs. */
import type { WebRequest } from "../web_request.ts";

export function requestOnce(url: URL, { form, ...request }: WebRequest): Promise<Response> {
  const post = form === undefined ? {} : { method: "POST", body: form };
  return fetch(url, { ...request, ...post, redirect: "manual", decompress: false });
}

export function readFileAt(url: URL): Promise<string> {
  return Bun.file(url).text();
}
