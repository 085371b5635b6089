/** A machine is served only from directories that belong together, and begins no change of its count that must fail. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { AGE_FILE } from "../../../../engine/storage/log/directory_names.ts";
import { TIMEOUT_MS, killAll } from "../../../support/node/machines.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { services } from "../../../support/node/services.ts";
import { commandIn, fails, succeeds } from "../../../support/remedies/advice.ts";

const service = services();

test(
  "a broker's directory that was copied before a replica moved there is older at once",
  async () => {
    const node = service();
    const copy = service();
    await node.serve(2, "--create-topics", "events:1:1", "--log-level", "debug");
    await node.untilSettled(2);
    await node.says("produce --topic events", "one\n");
    const dirs = [node.dir, `${node.dir}/millrace.brokers/2`];
    const target = 3 - (await node.placement("events"))[0]![0]!;
    const notes = () => dirs.map((dir) => JSON.parse(readFileSync(`${dir}/${AGE_FILE}`, "utf8")));
    const before = notes()[target - 1];
    const plan = { version: 1, partitions: [{ topic: "events", partition: 0, replicas: [target] }] };
    writeFileSync(`${copy.dir}.json`, JSON.stringify(plan));
    await node.says(`reassign --execute --reassignment-json-file ${copy.dir}.json`);
    await node.program!.waitFor(/stamped after a move/, TIMEOUT_MS);
    await eventually(
      async () => notes(),
      (all) => all.every(({ seen }) => Object.values(seen).every((stamp) => Number(stamp) > before.stamp)),
    );
    await node.program!.kill();
    writeFileSync(`${dirs[target - 1]}/${AGE_FILE}`, JSON.stringify(before));
    expect(await fails(`millrace check ${node.dir}`)).toContain("is older than");
  },
  TIMEOUT_MS,
);

test(
  "a copy that links to the original is refused, and so is an older directory until its loss is accepted",
  async () => {
    const node = service();
    const copy = service();
    const disk = `${node.dir}-disk`;
    for (const dir of [disk, `${node.dir}/millrace.brokers`]) mkdirSync(dir, { recursive: true });
    symlinkSync(disk, `${node.dir}/millrace.brokers/2`);
    await node.serve(2, "--create-topics", "events:2:1");
    await node.untilSettled(2);
    // A snapshot from the same run.
    cpSync(disk, `${disk}-older`, { recursive: true });
    await node.program!.stop();

    cpSync(node.dir, copy.dir, { recursive: true, verbatimSymlinks: true });
    expect(await copy.refusal(...copy.flags(1))).toContain(`leads to the original's ${disk}`);
    expect(await fails(`millrace check ${copy.dir}`)).toContain("is a copy");
    expect(await fails(`millrace recover ${copy.dir}`)).toContain("is a copy");
    await succeeds(`millrace check --strict ${node.dir}`);

    // A disk that is not mounted keeps only its own broker down.
    rmSync(disk, { recursive: true });
    await node.serve(2);
    await node.program!.waitFor(/^broker 2: down/m, TIMEOUT_MS);
    renameSync(`${disk}-older`, disk);
    await node.program!.waitFor(/a broker has failed.*is older than/, TIMEOUT_MS);
    await node.program!.stop();

    const refusal = await node.refusal(...node.flags(2));
    expect(await fails(`millrace check ${node.dir}`)).toContain("millrace.brokers/2 is older than");
    expect(await fails(`millrace backup ${node.dir} ${node.dir}-backups`)).toContain("is older than");
    await succeeds(commandIn(refusal, "recover"));
    await node.serve(2);
    await node.untilSettled(2);
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "a higher count whose last broker cannot start leaves a single node, and a controller takes no broker's port",
  async () => {
    const node = service();
    {
      using _ = Bun.listen({ hostname: "127.0.0.1", port: node.ports[2]!, socket: { data() {} } });
      expect(await node.refusal(...node.flags(3))).toMatch(/broker 3 cannot start: .*in use.*machine.port.step/);
    }
    expect(["cluster.properties", "millrace.brokers"].filter((name) => existsSync(`${node.dir}/${name}`))).toEqual([]);
    await node.serve(3, "--set", "machine.port.step=1");
    await node.untilSettled(3);
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "a lower count moves nothing while ACLs hide a topic from the supervisor",
  async () => {
    const node = service();
    const acls = [
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "allow.everyone.if.no.acl.found=true",
    ].flatMap((property) => ["--set", property]);
    await node.serve(2, ...acls, "--create-topics", "hidden:2:1,shown:2:1");
    await node.untilSettled(2);
    await node.says("acls --add --allow-principal User:other --topic hidden --operation Describe");
    await node.program!.stop();
    await node.serve(1, ...acls);
    await node.program!.waitFor(/1 replicas would be left there/, TIMEOUT_MS);
    expect((await node.placement("shown")).flat().sort()).toEqual([1, 2]);
    await killAll(node);
  },
  TIMEOUT_MS,
);
