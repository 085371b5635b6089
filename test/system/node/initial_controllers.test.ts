/** Tests three controllers whose directories are formatted with the initial voter set, as in Kafka 4.3. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../engine/core/wire/api/55_describe_quorum.ts";
import { MAIN, millrace } from "../../support/programs/millrace.ts";
import { Program, freePorts } from "../../support/programs/process.ts";
import { numberedId } from "../../support/images.ts";
import { CLUSTER_ID, ask, eventually } from "../../support/node/nodes.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-initial-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const QUORUM = { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] };

test("elect a leader, and another one when that is killed", async () => {
  const ports = freePorts(3);
  const list = ports.map((port, index) => `${index + 1}@127.0.0.1:${port}:${numberedId(index + 1)}`).join(",");
  const programs = await Promise.all(
    ports.map(async (port, index) => {
      const dir = join(root, `node-${index + 1}`);
      writeFileSync(
        `${dir}.properties`,
        formatProperties(
          Object.entries({
            "process.roles": "controller",
            "node.id": String(index + 1),
            listeners: `CONTROLLER://127.0.0.1:${port}`,
            "log.dirs": dir,
            "controller.quorum.bootstrap.servers": ports.map((each) => `127.0.0.1:${each}`).join(","),
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.election.timeout.ms": "300",
            "controller.quorum.fetch.timeout.ms": "1000",
          }),
        ),
      );
      const { code, stderr } = await millrace(["format", "-I", list, "-t", CLUSTER_ID, "-c", `${dir}.properties`]);
      expect([code, stderr]).toEqual([0, ""]);
      const program = Program.start([process.execPath, MAIN, "serve", "--config", `${dir}.properties`]);
      await program.waitFor(/^millrace ready/m, 300_000);
      return program;
    }),
  );
  const leader = () =>
    eventually(async () => {
      const responses = await Promise.all(
        ports.map((port) => ask(port, describeQuorumRequest, describeQuorumResponse, QUORUM).catch(() => null)),
      );
      const told = responses
        .map((response) => response?.topics[0]?.partitions[0])
        .find((part) => part?.errorCode === ErrorCode.NONE);
      if (told === undefined) throw new Error("nobody leads");
      return told;
    });
  // A new controller has no vote until it has copied the log.
  const first = await eventually(leader, ({ currentVoters, highWatermark }) =>
    currentVoters.every(({ logEndOffset }) => logEndOffset >= Math.max(1, highWatermark)),
  );
  expect(first.currentVoters.map(({ replicaId }) => replicaId).toSorted()).toEqual([1, 2, 3]);
  await programs[first.leaderId - 1]!.kill();
  expect((await leader()).leaderId).not.toBe(first.leaderId);
}, 300_000);
