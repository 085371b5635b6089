/** The one system test of `npm test`: the real command starts, takes a record, and has it after a restart. */
import { expect, test } from "bun:test";
import { servingWorld } from "../support/broker/serving.ts";
import { printed } from "../support/cli/harness.ts";

const world = servingWorld();

test("serve, produce, restart, consume", async () => {
  const flags = ["--dir", world.newFolder(), "--port", "0"];
  const first = world.serve(...flags);
  await printed(["produce", "-b", `127.0.0.1:${await first.ready()}`, "--topic", "first"], "hello\n");
  first.process.kill("SIGTERM");
  expect(await first.end()).toBe(0);
  const at = `127.0.0.1:${await world.serve(...flags).ready()}`;
  expect(await printed(["consume", "-b", at, "--topic", "first", "--from-beginning", "--exit-at-end"])).toBe("hello\n");
});
