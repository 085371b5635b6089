/** Credentials and deadlines of the S3 client on Node.js and Deno, whose `fetch` differs from Bun's. */
import { afterAll, beforeAll, describe, setDefaultTimeout } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { bundleForNodejs } from "../../../../engine/packaging/nodejs_bundle.ts";
import { S3_CLIENT, s3ClientContract } from "../../../support/objects/s3_client_contract.ts";
import { OTHER_RUNTIMES, ROOT, installRuntimes } from "../../../support/runtimes/runtimes.ts";

setDefaultTimeout(900_000);
const outFile = join(ROOT, `build/s3_client_${process.pid}.cjs`);
beforeAll(() => installRuntimes().then(() => bundleForNodejs({ entry: S3_CLIENT, outFile })), 900_000);
afterAll(() => rmSync(outFile, { force: true }));

for (const { command, name } of OTHER_RUNTIMES) describe(name, () => s3ClientContract([...command, outFile]));
