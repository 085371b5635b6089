/** `serve --brokers` on a single machine is one service. */
import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:tls";
import { printed } from "../../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll } from "../../../support/node/machines.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { Writers, isGone, services } from "../../../support/node/services.ts";
import { until } from "../../../support/programs/until.ts";
import { scrape } from "../../../support/scrape.ts";

const service = services();

test(
  "it has one ready line, log, health port and web UI, and restarts what fails",
  async () => {
    const node = service();
    // While the first broker restarts, another test's broker could take the default port.
    await node.serve(3, "--create-topics", "events:6:1", "--page-port", "0");
    const program = node.program!;
    await program.waitFor(/^broker 3: /m, TIMEOUT_MS);
    for (const [at, dir] of ["", "/millrace.brokers/2", "/millrace.brokers/3"].entries()) {
      const place = `node ${at + 1} on 127.0.0.1:${node.ports[at]}, data in ${node.dir}${dir}`;
      expect(program.output).toContain(`broker ${at + 1}: ${place}, memory budget `);
    }
    await node.untilSettled(3);
    expect(program.output.match(/^millrace ready|^page: |topic created.*slot=1/gm)).toHaveLength(3);
    expect(program.output).not.toMatch(/topic created.*slot=[23]|replicas move/);
    expect((await node.placement("events")).flat().sort()).toEqual([1, 1, 2, 2, 3, 3]);
    const series = await scrape(node.healthPort);
    for (const id of [1, 2, 3]) {
      expect(series.get(`millrace_machine_broker_up{broker_id="${id}",slot="${id}"}`)).toBe(1);
      expect(series.get(`process_open_fds{broker_id="${id}"}`)).toBeGreaterThan(0);
    }

    const page = /^page: (\S+)/m.exec(program.output)![1]!;
    const writers = new Writers([node], "events", 6);
    for (const [at, signal] of [
      [1, "SIGKILL"],
      [0, "SIGKILL"],
      [2, "SIGTERM"],
    ] as const) {
      await writers.goOn();
      process.kill((await node.pids())[at]!, signal);
      await eventually(
        () => node.health(),
        ({ brokers, status }) => status === "ok" && brokers![at]!.restarts === 1,
      );
    }
    await writers.goOn();
    expect(await writers.lost()).toEqual([]);
    expect(program.output).toMatch(/error a broker has failed, and is restarted slot=2 nodeId=2 inMs=250 .*SIGKILL/);
    expect(program.output).toMatch(/info {2}a broker has stopped, and is restarted slot=3/);
    expect(program.output).not.toContain("records may be lost");
    expect((await fetch(page)).status).toBe(200);

    const pids = await node.pids();
    process.kill(pids[1]!, "SIGSTOP");
    const hung = await node.health();
    expect(hung.status).toBe("failing");
    expect(hung.problems[0]).toMatchObject({
      kind: "broker_down",
      reason: expect.stringContaining("does not respond"),
    });
    expect((await node.get("/readyz")).status).toBe(503);
    process.kill(pids[1]!, "SIGCONT");
    await node.untilSettled(3);

    // As systemd does.
    for (const pid of pids) process.kill(pid, "SIGTERM");
    expect(await program.stop()).toBe(0);
    expect(
      program.output
        .match(/ (stopping signal=\S+|stopped) slot=\d/g)!
        .slice(-2)
        .join(),
    ).toMatch(/^ stopping.*=1, stopped slot=1$/);
    await node.serve(3);
    expect(node.program!.output.match(/lastStop=clean/g)).toHaveLength(3);

    const orphans = await node.pids();
    process.kill(orphans[2]!, "SIGSTOP");
    await node.program!.kill();
    await until("no broker outlives its supervisor", () => orphans.every(isGone));
  },
  TIMEOUT_MS,
);

test(
  "a broker that cannot start again is retried with a growing delay, while the others serve",
  async () => {
    const node = service();
    await node.serve(2);
    await node.untilSettled(2);
    await node.program!.stop();
    {
      using _ = Bun.listen({ hostname: "127.0.0.1", port: node.ports[1]!, socket: { data() {} } });
      await node.serve(2);
      await node.program!.waitFor(/^broker 2: down.*in use[^]*inMs=500[^]*inMs=1000/m, TIMEOUT_MS);
      expect(await node.health()).toMatchObject({ status: "failing", problems: [{ kind: "broker_down" }] });
      expect((await scrape(node.healthPort)).get('millrace_machine_broker_up{broker_id="2",slot="2"}')).toBe(0);
      expect((await node.get("/livez")).status).toBe(200);
      await node.says("topics --create --topic meanwhile");
    }
    await node.untilSettled(2);
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "with the files of `millrace secure`, every broker needs a login and reloads its certificate",
  async () => {
    const node = service();
    const files = `${node.dir}-secure`;
    await printed(["secure", files, "--host", "localhost"]);
    node.login = ["--command-config", `${files}/client.properties`];
    const config = ["--config", `${files}/server.properties`, "--set", `listeners=SASL_SSL://0.0.0.0:${node.port}`];
    await node.start(...config, "--create-topics", "events:2:1");
    await node.says("produce --topic events", "one\n");
    await node.program!.stop();
    await node.serve(2, ...config);
    await node.untilSettled(2);
    expect((await node.placement("events")).flat().sort()).toEqual([1, 2]);
    expect(await node.says("consume --topic events --group g --from-beginning --max-messages 1")).toBe("one\n");

    await printed(["secure", files, "--renew"]);
    const pem = readFileSync(`${files}/server.pem`, "utf8");
    const { fingerprint } = new X509Certificate(pem.slice(pem.indexOf("-----BEGIN CERT")));
    for (const port of node.ports.slice(0, 2)) {
      const served = () =>
        new Promise<string>((resolve, reject) => {
          const socket = connect({ host: "127.0.0.1", port, ca: readFileSync(`${files}/ca.pem`) }, () => {
            resolve(socket.getPeerCertificate().fingerprint);
            socket.destroy();
          }).on("error", reject);
        });
      await eventually(served, (found) => found === fingerprint);
    }
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "with a properties file, the ports of all listeners, all directories and the IDs are derived",
  async () => {
    const node = service();
    const second = service();
    const file = `${node.dir}.properties`;
    const controller = `127.0.0.1:${node.port + 1}`;
    const listeners = `OUTSIDE://127.0.0.1:${second.port},INSIDE://127.0.0.1:${node.port},QUORUM://${controller}`;
    const properties = {
      "machine.brokers": "2",
      "machine.port.step": "2",
      "process.roles": "broker,controller",
      "node.id": "7",
      "controller.quorum.voters": `7@${controller}`,
      "controller.listener.names": "QUORUM",
      "inter.broker.listener.name": "INSIDE",
      "listener.security.protocol.map": "OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT,QUORUM:PLAINTEXT",
      "advertised.listeners": `OUTSIDE://localhost:${second.port},INSIDE://127.0.0.1:${node.port}`,
      "metadata.log.dir": `${node.dir}-metadata`,
    };
    writeFileSync(
      file,
      Object.entries(properties)
        .map((pair) => `${pair.join("=")}\n`)
        .join(""),
    );
    const flags = [file, "--set", `listeners=${listeners}`, "--set", `log.dirs=${node.dir},${second.dir}`];
    for (let start = 0; start < 2; start++) {
      await node.start(...flags);
      const dirs = [`${node.dir}-metadata`, node.dir, second.dir].map((dir) => `${dir}/millrace.brokers/2`);
      const addresses = `127.0.0.1:${second.ports[1]}, 127.0.0.1:${node.ports[1]}`;
      expect(node.program!.output).toContain(`broker 2: node 1007 on ${addresses}, data in ${dirs.join(", ")},`);
      await second.until("cluster", new RegExp(`^1007 .*localhost:${second.ports[1]}`, "m"));
      expect(await node.program!.stop()).toBe(0);
    }
  },
  TIMEOUT_MS,
);

test(
  "what cannot work is refused, and leaves a directory that a single broker opens",
  async () => {
    const node = service();
    const step = (ports: number) => ["--brokers", "2", "--set", `machine.port.step=${ports}`];
    expect(await node.refusal("--brokers", "0")).toContain("give auto, or a number from 1 to 64");
    expect(await node.refusal("--set", "machine.brokers=many")).toContain("must be auto, or a number");
    expect(await node.refusal("--set", "machine.slot=2")).toContain("machine.slot is set by --brokers");
    expect(await node.refusal("--brokers", "2", "--set", "listeners=PLAINTEXT://:0")).toContain("another port than 0");
    expect(await node.refusal(...node.flags(2), "--adopt")).toContain("--adopt is for a single broker");
    expect(await node.refusal(...node.flags(2), "--host", "0.0.0.0")).toContain("give the address that clients use");
    expect(await node.refusal(...step(60_000))).toContain("which does not exist");
    expect(await node.refusal(...step(5), "--health-port", String(node.healthPort))).toContain("uses already");
    using _ = Bun.listen({ hostname: "127.0.0.1", port: node.ports[1]!, socket: { data() {} } });
    expect(await node.refusal(...node.flags(2))).toMatch(/^1: .*broker 2 cannot start: .*in use.*machine.port.step/);
    expect(Array.from(new Bun.Glob("millrace.*").scanSync({ cwd: node.dir, onlyFiles: false }))).toEqual([
      "millrace.clock",
    ]);
    await node.start();
    expect(await node.refusal("--brokers", "2", "--port", String(node.ports[2]))).toMatch(/^1: .*(in use|locked)/);
    await killAll(node);
  },
  TIMEOUT_MS,
);
