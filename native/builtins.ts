/** The runtime's hashes, codecs and raw memory. The Node.js and Deno bundle replaces bun/ with nodejs/. */
export {
  POOL_BYTES,
  addressForCall,
  addressOf,
  addressOfView,
  alignedBytes,
  copyBytes,
  crc32Ieee,
  digest,
  freeArray,
  gunzipUnbounded,
  isMainThread,
  memoryAt,
  unzstdUnbounded,
  utf8Of,
  xxHash3,
  xxHash32,
} from "./bun/builtins.ts";
export type { DigestName } from "./bun/builtins.ts";
