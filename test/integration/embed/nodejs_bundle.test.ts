/** Tests the Node.js and Deno bundle. The type checker compares each Node.js module with its Bun counterpart. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleForNodejs } from "../../../engine/packaging/nodejs_bundle.ts";

const ROOT = join(import.meta.dir, "../../..");

/** Strips private members, which would make a class compatible only with itself. */
type Shape<Module> = {
  [Name in keyof Module]: Module[Name] extends new (...args: infer Args) => infer Made
    ? (...args: Args) => Pick<Made, keyof Made>
    : Module[Name];
};
type Replaces<Twin extends Shape<Original>, Original> = Twin;

export type Twins = [
  Replaces<typeof import("../../../native/nodejs/builtins.ts"), typeof import("../../../native/bun/builtins.ts")>,
  Replaces<
    Shape<typeof import("../../../native/nodejs/doorbell.ts")>,
    typeof import("../../../native/bun/doorbell.ts")
  >,
  Replaces<typeof import("../../../native/nodejs/file_lock.ts"), typeof import("../../../native/bun/file_lock.ts")>,
  Replaces<typeof import("../../../native/nodejs/library.ts"), typeof import("../../../native/bun/library.ts")>,
  Replaces<
    Shape<typeof import("../../../native/nodejs/thread_channel.ts")>,
    typeof import("../../../native/bun/thread_channel.ts")
  >,
  Replaces<typeof import("../../../engine/io/nodejs/listen.ts"), typeof import("../../../engine/io/bun/listen.ts")>,
  Replaces<typeof import("../../../engine/io/nodejs/prepare.ts"), typeof import("../../../engine/io/bun/prepare.ts")>,
  Replaces<
    typeof import("../../../engine/io/nodejs/secure_context.ts"),
    typeof import("../../../engine/io/bun/secure_context.ts")
  >,
  Replaces<
    typeof import("../../../engine/io/nodejs/tcp.ts"),
    Omit<typeof import("../../../engine/io/bun/tcp.ts"), "BunTcpStream" | "connectTo">
  >,
  Replaces<
    typeof import("../../../engine/io/nodejs/local_socket.ts"),
    typeof import("../../../engine/io/bun/local_socket.ts")
  >,
  Replaces<
    typeof import("../../../engine/io/nodejs/tls_stream.ts"),
    typeof import("../../../engine/io/bun/tls_stream.ts")
  >,
  Replaces<typeof import("../../../engine/io/nodejs/web.ts"), typeof import("../../../engine/io/bun/web.ts")>,
];

test("it holds nothing of Bun's, nothing that Node.js lacks, and no path of this machine", async () => {
  const folder = mkdtempSync(join(tmpdir(), "millrace-bundle-"));
  const outFile = join(folder, "engine.cjs");
  await bundleForNodejs({ entry: join(ROOT, "engine/embed/testing/bundle_entry.ts"), outFile });
  const text = readFileSync(outFile, "utf8");
  rmSync(folder, { recursive: true });
  expect(text).toContain("process.dlopen");
  const lacking = /\bBun\.\w+|"bun:\w+|import\.meta|sumPrecise/g;
  expect(text.match(lacking)).toBeNull();
  expect(text).not.toContain(`"${ROOT}/`);
});
