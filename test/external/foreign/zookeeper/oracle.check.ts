/** Differential tests against Apache ZooKeeper. Also tests importing its data and serving its Java client. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Op } from "../../../../engine/zookeeper/wire/protocol.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";
import { run } from "../../../support/programs/process.ts";
import { PEER_START, retry } from "../../../support/programs/retry.ts";
import { SeededRandom, seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { ZooClient } from "../../../support/zookeeper/client.ts";
import { Ensemble, apacheCommand } from "../../../support/zookeeper/ensemble.ts";
import { RandomCalls, USERS, readStat } from "./random_calls.ts";

const CALLS = Number(process.env["MILLRACE_ROUNDS"] ?? 20_000);
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: Apache ZooKeeper as the oracle: ${WHY_NOT}`);
setDefaultTimeout(3_600_000);

/** The third client is unauthenticated. */
async function clientOf({ ports }: Ensemble, index: number): Promise<ZooClient> {
  const client = await ZooClient.connect(ports[0]!, { timeoutMs: 40_000 });
  const user = USERS[index];
  if (user !== undefined) await client.call(Op.AUTH, (out) => out.int(0).string("digest").string(user));
  return client;
}

class Side {
  /** Maps each zxid to the first call whose response carried it. */
  readonly #calls = new Map<number, number>([[0, -1]]);
  readonly clients: ZooClient[];

  constructor(clients: ZooClient[]) {
    this.clients = clients;
  }

  static async of(ensemble: Ensemble): Promise<Side> {
    return new Side([await clientOf(ensemble, 0), await clientOf(ensemble, 1), await clientOf(ensemble, 2)]);
  }

  readonly named = (zxid: number): number => this.#calls.get(zxid) ?? NaN;

  note(zxid: number, call: number): void {
    if (!this.#calls.has(zxid)) this.#calls.set(zxid, call);
  }

  /** A round trip flushes all earlier watch events. Events caused by closing a session are unordered. */
  async events(isOrdered: boolean): Promise<string[][]> {
    await Promise.all(this.clients.map((client) => client.read(Op.EXISTS, "/")));
    return this.clients.map(({ events }) => (isOrdered ? events.splice(0) : events.splice(0).sort()));
  }
}

async function compare(ensembles: readonly Ensemble[], count: number): Promise<Set<number>> {
  const random = new SeededRandom(seedFromEnvironment());
  const calls = new RandomCalls(random);
  const errors = new Set<number>();
  const sides = await Promise.all(ensembles.map((ensemble) => Side.of(ensemble)));
  for (let number = 0; number < count; number++) {
    const index = random.between(0, 2);
    const closes = random.between(0, 199) === 0;
    const call = calls.next();
    const replies = await Promise.all(
      sides.map(({ clients }) =>
        closes ? clients[index]!.call(Op.CLOSE_SESSION) : clients[index]!.call(call.op, call.write),
      ),
    );
    const outcomes = await Promise.all(
      sides.map(async (side, at) => {
        const { body, error, zxid } = replies[at]!;
        side.note(zxid, number);
        const result = error === 0 && !closes ? call.read(body, side.named) : null;
        if (closes) side.clients[index] = await clientOf(ensembles[at]!, index);
        return { error, result, bytesLeft: body.end - body.at, events: await side.events(!closes) };
      }),
    );
    errors.add(outcomes[0]!.error);
    if (!Bun.deepEquals(outcomes.at(-1), outcomes[0]))
      expect(outcomes.at(-1), `call ${number} of client ${index}: ${closes || call.text}`).toEqual(outcomes[0]!);
  }
  return errors;
}

/** Lists all persistent znodes. Child counts are omitted because they depend on ephemeral znodes. */
async function contents(client: ZooClient, path = "/"): Promise<unknown[]> {
  const { body } = await client.read(Op.GET_DATA, path);
  const data = body.buffer()?.join();
  const { isEphemeral, versions, zxids } = readStat(body, (zxid) => zxid);
  if (isEphemeral) return [];
  const acl = (await client.call(Op.GET_ACL, (out) => out.string(path))).body.acl();
  const below = await Promise.all((await client.children(path)).map((name) => contents(client, join(path, name))));
  return [{ path, data, acl, zxids: zxids.slice(0, 2), versions: [versions[0], versions[2]] }, ...below.flat()];
}

function startApache(ensemble: Ensemble): Promise<Ensemble> {
  return retry("start of ZooKeeper", PEER_START, async () => {
    await Promise.all(ensemble.programs.map((program) => program.kill()));
    return ensemble.start();
  });
}

describe.skipIf(WHY_NOT !== null)("beside Apache ZooKeeper", () => {
  const settings = { "znode.container.checkIntervalMs": 2 ** 31 - 1, forceSync: "no" };

  test(`${CALLS} random calls give equal results, Stat fields and events`, async () => {
    await using apache = new Ensemble("apache", 1, settings);
    await using ours = new Ensemble("millrace", 1, settings);
    const errors = await compare(await Promise.all([startApache(apache), ours.start()]), CALLS);
    expect([...errors].sort((one, other) => other - one)).toEqual([
      0, -5, -8, -101, -102, -103, -108, -110, -111, -114, -121,
    ]);
  });

  test("its snapshot and log are imported, once", async () => {
    await using ensemble = new Ensemble("apache", 1, { ...settings, snapCount: 300 });
    await startApache(ensemble);
    await compare([ensemble], 3_000);
    const client = await clientOf(ensemble, 0);
    await client.create("/queue");
    const { body, zxid } = await client.create("/queue/", "", 2);
    const before = await contents(client);
    expect(before.length).toBeGreaterThan(10);
    ensemble.kind = "millrace";
    for (const next of [1, 2]) {
      await ensemble.programs[0]!.kill();
      await ensemble.start();
      expect(
        (await ZooClient.connect(ensemble.ports[0]!, { session: client.session, lastZxid: zxid })).session.timeoutMs,
      ).toBe(0);
      const later = await clientOf(ensemble, 0);
      if (next === 1) expect(await contents(later)).toEqual(before);
      const made = await later.create("/queue/", "", 2);
      expect([made.body.string(), made.zxid > zxid]).toEqual([`/queue/000000000${next}`, true]);
    }
    expect(body.string()).toBe("/queue/0000000000");
  });

  test("its Java client logs in with DIGEST-MD5", async () => {
    await using scratch = new Ensemble("millrace", 1);
    const jaas = (name: string, section: string, options: string) => {
      const path = join(scratch.root, name);
      writeFileSync(
        path,
        `${section} {\n  org.apache.zookeeper.server.auth.DigestLoginModule required ${options};\n};\n`,
      );
      return path;
    };
    await using ours = await new Ensemble("millrace", 1, {
      "java.security.auth.login.config": jaas("server", "Server", 'user_kafka="se}cret"'),
    }).start();
    const shell = async (password: string, ...words: string[]) => {
      const login = `-Djava.security.auth.login.config=${jaas("client", "Client", `username="kafka" password="${password}"`)}`;
      const { stderr, stdout } = await run([
        ...(await apacheCommand("ZooKeeperMain", login, "-Dzookeeper.fips-mode=false")),
        "-server",
        `127.0.0.1:${ours.ports[0]}`,
        ...words,
      ]);
      return stdout + stderr;
    };
    expect(await shell("se}cret", "create", "/own", "mine", "auth::cdrwa")).toContain("Created /own");
    expect(await shell("se}cret", "getAcl", "/own")).toContain("'sasl,'kafka");
    expect(await shell("wrong", "get", "/own")).not.toContain("mine");
    expect(await (await clientOf(ours, 2)).text("/own")).toBe(-102);
  });
});
