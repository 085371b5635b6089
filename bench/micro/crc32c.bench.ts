/**
 * The ways to compute a CRC-32C that this processor has (native/crc32c.c), in turn.
 *
 *   bun bench/micro/crc32c.bench.ts
 */
import { bench, run, summary } from "mitata";
import { loadCompiledShim } from "../../native/shim_build.ts";
import { ShimNative } from "../../native/shim_native.ts";

const symbols = loadCompiledShim();
const bytes = new Uint8Array(16 * 1024).map((_, index) => index * 31);

summary(() => {
  for (let kind = symbols.mr_crc_kind(0); kind > 0; kind--) {
    const native = new ShimNative({ ...symbols, mr_crc_kind: () => kind }, "cc");
    bench(`16 KiB, ${native.capabilities.crc}`, () => {
      symbols.mr_crc_kind(kind);
      return native.crc32c(bytes, 0, bytes.length);
    });
  }
});

await run();
