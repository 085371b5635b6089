import { tmpdir } from "node:os";
import { loadNative, nativeFailures } from "../../../native/native.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Needs } from "../platform.ts";

interface DenoPermissions {
  /** Prompts the user if there is a terminal. */
  requestSync(permission: { name: string; path?: string }): { readonly state: string };
}

const permissions = (globalThis as { Deno?: { permissions: DenoPermissions } }).Deno?.permissions;
let hasWarned = false;

/** Throws UsageError for permissions that Deno lacks, and warns once of a missing native library. */
export function prepareRuntime({ isClient, listens, writes }: Needs): void {
  const missing = ["read", "env", "sys", ...(isClient ? [] : ["ffi"])].filter((name) => !isGranted(name));
  // Deno does not enforce "write" and "net" for native code, so this function checks them.
  const path = () => (writes === "temporary" ? tmpdir() : writes!.dir);
  const knowsPath = writes !== "temporary" || !missing.includes("env");
  if (writes !== null && !isGranted("write", knowsPath ? path() : undefined)) missing.push("write");
  if (listens && !isGranted("net")) missing.push("net");
  if (missing.length > 0) throw refusal(missing);
  if (isClient) return;
  // Other systems have only the portable build, so a warning would give nothing to act on.
  if (loadNative().build !== "off" || process.platform !== "linux") return;
  const [reason] = nativeFailures();
  if (hasWarned || reason === undefined) return;
  hasWarned = true;
  process.emitWarning(`millrace has no native library, and uses its slower portable build (${reason})`);
}

function isGranted(name: string, path?: string): boolean {
  if (permissions === undefined) return true;
  return permissions.requestSync({ name, ...(path !== undefined && { path }) }).state === "granted";
}

function refusal(names: readonly string[]): UsageError {
  const flags = names.map((name) => `--allow-${name}`).join(" ");
  const error = new UsageError(`millrace needs more permissions: run deno again with ${flags}`);
  error.stack = `${error.name}: ${error.message}`; // a stack trace would not help the user
  return error;
}
