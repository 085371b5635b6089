/** The health port of a secured node tells a client without the token what is wrong, but not with which topic. */
import { expect, test } from "bun:test";
import { serveStatus } from "../../../../engine/cli/serve/serve_health.ts";
import type { Status } from "../../../../engine/cli/serve/status_access.ts";
import { systemPlatform } from "../../../../engine/io/runtime/system_platform.ts";
import { freePort } from "../../../support/programs/process.ts";

const PATH = "/data/merger-0/00000000000000000000.log";
const PROBLEM = { kind: "log_damaged", level: "error", reason: PATH, topic: "merger", partition: 0, path: PATH };
const STATUS: Status = {
  health: () => ({ ok: false, details: { hasLeader: true, diskFault: `EIO: ${PATH}`, problems: [PROBLEM] } }),
  serving: () => [],
  strict: () => Promise.resolve(["merger-0 has 1 of the 2 in-sync replicas that it needs"]),
  metrics: () => Promise.reject(new Error(`EIO: ${PATH}`)),
};

test.each([
  ["/health", 503, '"kind":"log_damaged"'],
  ["/", 503, '"hasLeader":true'],
  ["/readyz?strict", 503, '"reasons":["'],
  ["/metrics", 500, "Error"],
])("%s names a topic only with the token", async (path, status, kept) => {
  const place = { flag: "--health-port", host: "127.0.0.1", port: freePort(), names: [] };
  const access = { isSecured: true, token: "a-token-that-is-made-up" };
  const server = serveStatus([place], systemPlatform().netOf("broker"), STATUS, access);
  try {
    const url = `http://127.0.0.1:${place.port}${path}`;
    const open = await fetch(url);
    const text = await open.text();
    expect(text).not.toContain("merger");
    expect([open.status, text]).toEqual([status, expect.stringContaining(kept)]);
    const whole = await fetch(url, { headers: { authorization: `Bearer ${access.token}` } });
    expect([whole.status, await whole.text()]).toEqual([status, expect.stringContaining("merger")]);
  } finally {
    server.stop();
  }
});
