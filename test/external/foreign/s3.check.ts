/** Tiered storage and backups against a real S3 server. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { bytesSource } from "../../../engine/io/object_store.ts";
import { eventually } from "../../support/node/nodes.ts";
import { failureOf, objectContract } from "../../support/objects/contract.ts";
import { CREDENTIALS, Seaweed, whyNoSeaweed } from "../../support/objects/seaweed.ts";
import { SOON, TieredTopic, linesOf } from "../../support/objects/tiered_topic.ts";
import { MAIN, Millrace, problemsIn } from "../../support/programs/millrace.ts";
import { Program, mustRun, run } from "../../support/programs/process.ts";

const WHY_NOT = whyNoSeaweed();
if (WHY_NOT !== null) console.error(`skipped: a real S3 server: ${WHY_NOT}`);
setDefaultTimeout(900_000);

describe.skipIf(WHY_NOT !== null)("SeaweedFS", () => {
  const s3 = new Seaweed();
  beforeAll(() => s3.start(), 900_000);
  afterAll(() => Program.killAll().then(() => s3[Symbol.asyncDispose]()));
  const serve = (name: string, ...args: string[]) =>
    Millrace.start({ dataDir: join(s3.root, name), args, env: s3.env });
  const command = (...args: string[]) => run([process.execPath, MAIN, ...args], { env: s3.env, cwd: s3.root });

  objectContract(() => s3.store());

  test("refuses a wrong secret, which no message repeats", async () => {
    const store = s3.store({ ...s3.bucket, credentials: { ...CREDENTIALS, secretAccessKey: "wrong-secret" } });
    const { message } = (await failureOf(store.get("ready")))!;
    expect(message).toContain("SignatureDoesNotMatch");
    expect(message).not.toMatch(/wrong-secret|test-key-id/);
  });

  test("misses no key in a bucket that does not exist", async () => {
    expect(await failureOf(s3.store({ ...s3.bucket, name: "mistyped" }).get("ready"))).toMatchObject({
      isMissing: false,
    });
  });

  test("confirms uploads without sending them back", async () => {
    const store = s3.store();
    store.get = () => Promise.reject(new Error("it was read back"));
    for (const size of [0, 1, 8 << 20, 17 << 20]) await store.put("confirmed", bytesSource(new Uint8Array(size)));
  });

  test("lists more than a page, and forgets the parts of a killed upload", async () => {
    const store = s3.store();
    for (let at = 0; at < 1100; at += 20) {
      await Promise.all(
        Array.from({ length: 20 }, (_, more) => store.put(`many/${at + more}`, bytesSource(new Uint8Array(1)))),
      );
    }
    expect(new Set(await s3.keysBelow("many/")).size).toBe(1100);
    const uploads = async () =>
      Buffer.from((await s3.requests().send({ method: "GET", key: "", query: { uploads: "" } })).body).toString();
    await s3.requests().send({ method: "POST", key: "killed/x", query: { uploads: "" } });
    expect(await uploads()).toContain("killed/x");
    await store.removeUnfinished("killed/x");
    expect(await uploads()).not.toContain("killed/x");
  });

  test("holds a topic's history through kills of the broker and a pause of the store, until the topic is deleted", async () => {
    const start = () => serve("tiered", "--remote", "s3://logs/tiered", "--log-level", "debug", ...SOON);
    let broker = await start();
    await new TieredTopic(broker).create();
    for (let round = 0; round < 4; round++) {
      if (round === 2) s3.program!.signal("SIGSTOP");
      await new TieredTopic(broker).produce(linesOf(5000 * round, 5000));
      s3.program!.signal("SIGCONT");
      if (round % 2 === 0) await new TieredTopic(broker).untilLocalFrom(5000 * round + 1);
      await broker.kill();
      expect(broker.log).not.toContain(CREDENTIALS.secretAccessKey);
      broker = await start();
    }
    const topic = new TieredTopic(broker);
    await topic.untilLocalFrom(18_000);
    expect(await topic.consume()).toEqual(linesOf(0, 20_000));
    await topic.delete();
    await eventually(
      () => s3.keysBelow("tiered/"),
      (keys) => keys.every((key) => key.startsWith("tiered/millrace/owners/")),
    );
    await broker.stop();
    expect(await problemsIn(broker.dataDir)).toBe("");
  });

  test.each(["651d1347", "ca4ec91c", "95c8e38c", "6b3b8b87", "cb869cc3", "c0b074c6"])(
    "restores a backup that %s wrote to a bucket",
    async (release) => {
      await mustRun([
        "tar",
        "-xzf",
        join(import.meta.dir, `../../support/golden/millrace-${release}/bucket.tar.gz`),
        `--one-top-level=${release}`,
        "-C",
        s3.root,
      ]);
      const objects = join(s3.root, release, "bucket");
      for (const key of new Bun.Glob("**").scanSync(objects))
        await s3.store().put(`${release}/${key}`, bytesSource(await Bun.file(join(objects, key)).bytes()));
      expect(await command("restore", `s3://logs/${release}/golden`, `promised-${release}`)).toMatchObject({
        code: 0,
        stderr: "",
      });
      const broker = await serve(`promised-${release}`);
      expect(await new TieredTopic(broker).consume()).toEqual((await Bun.file(`${objects}.json`).json()) as string[]);
      await broker.stop();
    },
  );

  test("takes incremental backups, one at a time, and gives them back", async () => {
    const broker = await serve("plain");
    const target = "s3://logs/backups/one";
    const topic = new TieredTopic(broker);
    const backUp = async (...flags: string[]) => {
      const { code, stderr, stdout } = await command("backup", "plain", target, "--json", ...flags);
      expect(code, stderr).toBe(0);
      return JSON.parse(stdout) as { addedBytes: number; removed: number[] };
    };
    await topic.produce(linesOf(0, 20_000));
    expect((await backUp()).addedBytes).toBeGreaterThan(20e6);
    await topic.produce(linesOf(20_000, 100));
    const second = await backUp("--keep", "1");
    expect(second.addedBytes).toBeWithin(100_000, 200_000);
    expect(second.removed).toEqual([1]);
    const lock = (atMs: number) => s3.store().put("backups/one/locks/other", bytesSource(Buffer.from(String(atMs))));
    await lock(Date.now());
    expect((await command("backup", "plain", target)).stderr).toContain(
      "another backup writes to s3://logs/backups/one",
    );
    await lock(Date.now() - 301_000);
    const chunk = (await s3.keysBelow("backups/one/chunks/"))[0]!;
    await s3.store().put(chunk, bytesSource((await s3.store().get(chunk)).map((byte) => byte ^ 1)));
    expect(await command("backup", "--verify", target)).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("does not match its checksum"),
    });
    await backUp("--full", "--keep", "1");
    expect(await s3.keysBelow("backups/one/locks/")).toEqual([]);
    await broker.stop();
    expect(await command("restore", target, "restored")).toMatchObject({ code: 0, stderr: "" });
    const copy = await serve("restored");
    expect(await new TieredTopic(copy).consume()).toEqual(linesOf(0, 20_100));
    await copy.stop();
  });
});
