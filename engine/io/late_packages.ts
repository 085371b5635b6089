import type * as AsyncHooks from "node:async_hooks";
import type * as Util from "node:util";
import type * as Zlib from "node:zlib";
import type * as Lz4 from "lz4-napi";
import type * as Aws4fetch from "aws4fetch";
import type * as Croner from "croner";
import type * as Re2js from "re2js";
import type * as Snappy from "snappy";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";

/**
 * Loads rarely needed packages on first use. zlib alone takes 5 ms, which a broker that never decompresses saves. `bun
 * build` still bundles the packages named in `require` calls.
 */

let lz4Package: typeof Lz4 | null = null;
let aws4fetchPackage: typeof Aws4fetch | null = null;
let cronerPackage: typeof Croner | null = null;
let re2jsPackage: typeof Re2js | null = null;
let snappyPackage: typeof Snappy | null = null;
let zlibModule: typeof Zlib | null = null;

export function lz4(): typeof Lz4 {
  return (lz4Package ??= loadCodec("lz4", () => require("lz4-napi") as typeof Lz4));
}

export function aws4fetch(): typeof Aws4fetch {
  return (aws4fetchPackage ??= require("aws4fetch") as typeof Aws4fetch);
}

export function croner(): typeof Croner {
  return (cronerPackage ??= require("croner") as typeof Croner);
}

export function re2js(): typeof Re2js {
  return (re2jsPackage ??= require("re2js") as typeof Re2js);
}

export function snappy(): typeof Snappy {
  return (snappyPackage ??= loadCodec("snappy", () => require("snappy") as typeof Snappy));
}

/** Throws a KafkaError, because callers take a CompressionError for damage to the records. */
function loadCodec<Package>(name: string, load: () => Package): Package {
  try {
    return load();
  } catch (cause) {
    const advice =
      "reinstall Millrace with its optional dependencies; on Deno, pass --allow-ffi; for the single executable, " +
      "set TMPDIR to a writable directory that is not mounted noexec";
    const message = `this installation cannot load its ${name} codec: ${advice}`;
    throw new KafkaError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, message, cause);
  }
}

export function asyncHooks(): typeof AsyncHooks {
  return require("node:async_hooks") as typeof AsyncHooks;
}

export function util(): typeof Util {
  return require("node:util") as typeof Util;
}

export function zlib(): typeof Zlib {
  return (zlibModule ??= require("node:zlib") as typeof Zlib);
}
