/** The contract tests of disk, sockets, TLS and codecs, and the tests of the embedding API, on Node.js and Deno. */
import { beforeAll, expect, test } from "bun:test";
import { DENO, OTHER_RUNTIMES, installRuntimes } from "../../../support/runtimes/runtimes.ts";
import { bundleTests, runTests } from "./contracts.ts";

const TIMEOUT_MS = 1_500_000;

const FILES = [
  "unit/io/compression",
  "unit/native/builtins",
  ...["contract", "scan"].map((name) => `integration/native/${name}`),
  ...["disk", "disk_threads"].map((name) => `system/io/${name}`),
  ...["dial", "direct_reader", "jwks", "net_tls", "reactor_dialer"].map((name) => `integration/io/${name}`),
  ...["net", "net_files", "net_together"].map((name) => `integration/server/net/${name}`),
  ...["append", "listeners", "positions", "read", "secured_broker", "share", "testing/test_broker"].map(
    (name) => `integration/embed/${name}`,
  ),
  "integration/embed/silent_loss",
  ...["key_index", "mistakes", "positions", "read_only", "reads", "topics", "writes"].map(
    (name) => `integration/embed/database/${name}`,
  ),
].map((name) => `${name}.test.ts`);

/** These tests spawn Bun or use its internals. installed.check.ts covers processes of each runtime. */
const ABOUT_BUN = [
  "a short write is told as the count",
  "a process lives until it has heard",
  "the thread follows a loop",
  "TinyCC compiles the shim",
  "reads nothing beyond the bytes it was given",
  "a process without descriptors",
  "a name is resolved anew",
  "outlives the process that is killed",
  "is the committed offset of a group",
  "formats a new directory and creates the topic",
  "a directory of another process",
  "follows a log that another process appends to",
  "a closed port refuses",
  "a checkpoint is reused, is no damage",
  "a backup of an open database restores",
  "whenever a transaction is interrupted",
  "transactions continue after the transactional id",
];
const LIMITS_OF_DENO = [
  // The broker rejects such a listener under Deno, which installed.check.ts tests.
  "the runtime's TLS",
  // The test's own client, Deno's node:tls, neither resumes a session nor takes a leaf as an anchor.
  "a client resumes his session",
  "client alone is an anchor",
  // Deno's servers do not expose their file descriptor.
  "the queue of a listening socket",
];

beforeAll(async () => {
  await installRuntimes();
  await bundleTests([...FILES, "integration/io/descriptor_leaks.ts"]);
}, TIMEOUT_MS);

for (const runtime of OTHER_RUNTIMES) {
  test(
    runtime.name,
    async () => {
      const { failures, passed } = await runTests(runtime, [...ABOUT_BUN, ...(runtime === DENO ? LIMITS_OF_DENO : [])]);
      console.error(`${runtime.name}: ${passed} tests passed`);
      expect(failures).toEqual([]);
      expect(passed).toBeGreaterThan(900);
    },
    TIMEOUT_MS,
  );
}
