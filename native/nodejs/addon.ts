/** The shim as a Node-API addon: node_api.c says what each function takes. */
import { assert } from "../../engine/core/base/assert.ts";
import { SHIM_SYMBOLS } from "../symbols.ts";
import type { ShimSymbols } from "../symbols.ts";

export interface Addon {
  bind(path: Uint8Array, name: Uint8Array, count: number, pointerBits: number): unknown;
  addressOf(view: Uint8Array): number;
  memoryAt(address: number, size: number): ArrayBuffer;
  watch(fd: number, onReadable: () => void, onThread: number): number;
  hold(handle: number, isHeld: number): void;
  unwatch(handle: number): void;
  resolve(name: Uint8Array, address: Uint8Array): number;
}

export const IS_DENO: boolean = process.versions["deno"] !== undefined;

/** As in node_api.c. */
const ARGUMENTS_MAX = 8;
const POINTERS_MAX = 6;

let loaded: { readonly addon: Addon; readonly c: ShimSymbols } | null = null;

/** Throws for a file that cannot be loaded. */
export function loadAddon(path: string): ShimSymbols {
  const module = { exports: {} };
  process.dlopen(module, path);
  const addon = module.exports as Addon;
  const terminatedPath = terminated(path);
  const functions = Object.entries(SHIM_SYMBOLS).map(([name, { args }]) => {
    const pointers = (args as readonly string[]).flatMap((type, at) => (type === "ptr" ? [1 << at] : []));
    assert(args.length <= ARGUMENTS_MAX && pointers.length <= POINTERS_MAX, "too many arguments", name);
    const pointerBits = pointers.reduce((all, bit) => all | bit, 0);
    const bound = addon.bind(terminatedPath, terminated(name), args.length, pointerBits);
    if (bound === undefined) throw new Error(`${path} has no ${name}`);
    return [name, bound];
  });
  loaded = { addon, c: Object.fromEntries(functions) as ShimSymbols };
  return loaded.c;
}

export function hasAddon(): boolean {
  return loaded !== null;
}

/** Only for code that runs with the shim. */
export function addon(): Addon {
  return loaded!.addon;
}

export function shim(): ShimSymbols {
  return loaded!.c;
}

export function terminated(text: string): Uint8Array {
  return Buffer.from(`${text}\0`);
}
