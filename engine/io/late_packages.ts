import type * as Zlib from "node:zlib";
import type * as Lz4 from "lz4-napi";
import type * as Aws4fetch from "aws4fetch";
import type * as Re2js from "re2js";
import type * as Snappy from "snappy";

/**
 * Loads rarely needed packages on first use. zlib alone takes 5 ms, which a broker that never decompresses saves. `bun
 * build` still bundles the packages named in `require` calls.
 */

let lz4Package: typeof Lz4 | null = null;
let aws4fetchPackage: typeof Aws4fetch | null = null;
let re2jsPackage: typeof Re2js | null = null;
let snappyPackage: typeof Snappy | null = null;
let zlibModule: typeof Zlib | null = null;

export function lz4(): typeof Lz4 {
  return (lz4Package ??= require("lz4-napi") as typeof Lz4);
}

export function aws4fetch(): typeof Aws4fetch {
  return (aws4fetchPackage ??= require("aws4fetch") as typeof Aws4fetch);
}

export function re2js(): typeof Re2js {
  return (re2jsPackage ??= require("re2js") as typeof Re2js);
}

export function snappy(): typeof Snappy {
  return (snappyPackage ??= require("snappy") as typeof Snappy);
}

export function zlib(): typeof Zlib {
  return (zlibModule ??= require("node:zlib") as typeof Zlib);
}
