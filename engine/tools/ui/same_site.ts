/** Protects the web UI against cross-site attacks. */
import { isForOwnHost } from "../../server/net/http.ts";
import type { HttpRequest } from "../../server/net/http.ts";
import { Refusal } from "./refusal.ts";

export const SAFE_HEADERS = {
  "Content-Security-Policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
    "require-trusted-types-for 'script'; trusted-types 'none'",
  "X-Content-Type-Options": "nosniff",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Referrer-Policy": "same-origin",
  "Cache-Control": "no-store",
} as const;

/** Prevents DNS rebinding. Throws Refusal. */
export function checkHost(request: HttpRequest, names: readonly string[]): void {
  if (isForOwnHost(request, names)) return;
  throw new Refusal("forbidden", "unknown host name: use the web UI's address, or allow the name with --page-name");
}

/** Prevents CSRF: forms cannot send application/json, and cross-origin scripts need CORS, which is never granted. */
export function checkCall({ headers, method }: HttpRequest): void {
  const site = headers.get("sec-fetch-site");
  const origin = headers.get("origin");
  const isOwn =
    site === undefined
      ? origin === undefined || URL.parse(origin)?.host === headers.get("host")
      : site === "same-origin";
  if (!isOwn) throw new Refusal("forbidden", "the web UI refuses cross-site requests");
  if (method !== "POST" || headers.get("content-type")?.split(";")[0] !== "application/json") {
    throw new Refusal("bad", "send a POST with Content-Type: application/json");
  }
}
