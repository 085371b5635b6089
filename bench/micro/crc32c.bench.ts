/**
 * Compares the CRC-32C implementations in native/crc32c.c that this CPU supports.
 *
 *   bun bench/micro/crc32c.bench.ts
 */
import { bench, run, summary } from "mitata";
import { loadCompiledShim } from "../../native/shim_build.ts";
import { ShimNative } from "../../native/shim_native.ts";

const symbols = loadCompiledShim();
const bytes = new Uint8Array(16 * 1024).map((_, index) => index * 31);

summary(() => {
  for (let kind = Infinity; kind > 0; kind--) {
    const native = new ShimNative(
      { ...symbols, mr_crc_prepare: (tables) => (kind = symbols.mr_crc_prepare(tables, kind)) },
      "cc",
    );
    bench(`16 KiB, ${native.capabilities.crc}`, () => native.crc32c(bytes, 0, bytes.length));
  }
});

await run();
