/** A cluster member restarts on a machine with a different address. The tests open no connections. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadNative } from "../../../native/native.ts";
import { placeOf } from "../../../engine/cli/serve/cluster_flags.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import { ensureFormatted } from "../../../engine/tools/shell/node_directory.ts";
import { serveCommand } from "../../../engine/cli/serve/serve.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { SystemNet } from "../../../engine/io/runtime/net_system.ts";
import { parseBrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { readMemberState, writeMemberState } from "../../../engine/node/member_state_file.ts";
import { freePorts } from "../../support/programs/process.ts";

/** Reserved for documentation: no machine has it. */
const GONE = "192.0.2.1";
const root = mkdtempSync(join(tmpdir(), "millrace-returning-"));
afterAll(() => rmSync(root, { recursive: true }));

/** Returns the host that the node advertises and persists after it starts on the wildcard address. */
async function hostAfterStart(remembered: string, controller: string, advertised?: string): Promise<string> {
  const dir = mkdtempSync(join(root, "node-"));
  const [port] = freePorts(1);
  ensureFormatted([dir], { clusterId: null, nodeId: 2 });
  writeMemberState(systemDisk({ readOnly: false }), dir, {
    address: { host: remembered, port: port! },
    controllerPort: null,
    servers: [{ host: controller, port: 9093 }],
  });
  const properties = new Map([
    ["log.dirs", dir],
    ["listeners", `PLAINTEXT://0.0.0.0:${port}`],
  ]);
  if (advertised !== undefined) properties.set("advertised.listeners", `PLAINTEXT://${advertised}:${port}`);
  const { flags } = parseCommand(serveCommand, []);
  const place = await placeOf({
    flags,
    config: parseBrokerConfig(properties).config!,
    logger: SILENT_LOGGER,
    net: new SystemNet(loadNative()),
  });
  const { host } = readMemberState(systemDisk({ readOnly: true }), dir)!.address;
  expect(place!.get("advertised.listeners")).toBe(`PLAINTEXT://${host}:${port}`);
  return host;
}

test("an address that the machine has lost gives way to the one towards the controllers", async () => {
  expect(await hostAfterStart(GONE, "127.0.0.1")).toBe("127.0.0.1");
});

test("a name stays, and so does an address that is advertised on purpose", async () => {
  expect(await hostAfterStart("broker-2.invalid", "127.0.0.1")).toBe("broker-2.invalid");
  expect(await hostAfterStart(GONE, "127.0.0.1", GONE)).toBe(GONE);
});

test("where the controllers had that address too, the node asks for --host", async () => {
  await expect(hostAfterStart(GONE, GONE)).rejects.toThrow("name the new one with --host");
});
