/** A cluster whose nodes use TLS among themselves, on another listener than its clients. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { certificatePath, certificateText } from "../../support/certificates.ts";
import { TIMEOUT_MS, freePair } from "../../support/node/machines.ts";
import { freePort } from "../../support/programs/process.ts";
import { flagsIn, quoted, succeeds } from "../../support/remedies/advice.ts";
import { untilMatch } from "../../support/remedies/operated_node.ts";
import { Site, setFlags } from "../../support/remedies/site.ts";

const site = new Site();
const keystoreOf = (id: number) => join(site.root, `key${id}.pem`);
const truststore = join(site.root, "trust.pem");
const install = (name: string) => copyFileSync(certificatePath(name), keystoreOf(2));
const untilAccepted = () => untilMatch(() => site.node(2).problems(), /^(?![^]*certificate_unfit_for_peers)/);
const peerPorts = [freePair(), freePair(), freePair()];
const alter = (config: string): string =>
  `millrace configs --alter --broker 2 --add-config ${quoted([`listener.name.ssl.ssl.${config}`])}`;

/** The common name in the certificate that node 2 shows to its peers. */
function shownName(): Promise<string> {
  return new Promise((resolve, reject) => {
    const own = { key: certificateText("client"), cert: certificateText("client") };
    const socket = connect({ ...own, host: "127.0.0.1", port: peerPorts[1]!, rejectUnauthorized: false }, () => {
      resolve(String(socket.getPeerCertificate().subject.CN));
      socket.destroy();
    });
    socket.on("error", reject);
  });
}

beforeAll(async () => {
  copyFileSync(certificatePath("authority"), truststore);
  for (const port of peerPorts) {
    const node = site.add();
    copyFileSync(certificatePath("server"), keystoreOf(node.id));
    node.usual = [
      ...node.usual.toSpliced(node.usual.indexOf("--port"), 2),
      ...setFlags({
        listeners: `PLAINTEXT://${node.address},SSL://127.0.0.1:${port},OUTSIDE://127.0.0.1:${freePort()}`,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,OUTSIDE:SSL",
        "inter.broker.listener.name": "SSL",
        "listener.name.ssl.ssl.client.auth": "required",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": keystoreOf(node.id),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": truststore,
      }),
    ];
    await node.start(...(node.id === 1 ? [] : ["--join", `127.0.0.1:${peerPorts[0]}`]));
  }
  await site.any.untilVoters(1, 2, 3);
  await site.create("orders", "1:2:3,3:2:1", 2);
});
afterAll(() => site[Symbol.asyncDispose]());

test("millrace cluster names the inter-broker port for --join", async () => {
  const node = site.node(3);
  await node.lose();
  const status = await site.any.until("cluster", /^3 .* not there/m);
  await node.start(...flagsIn(status, /add (--join \S+ --replace \w+)/));
  await node.untilWell();
  await site.expectServed();
});

test("configs refuses stores that would cut a node off from its peers", async () => {
  const node = site.node(2);
  const refusal = (store: string, name: string) => node.fails(alter(`${store}.location=${certificatePath(name)}`));
  expect(await refusal("keystore", "stranger")).toContain("first add its CA to every node's truststore");
  expect(await refusal("keystore", "elsewhere")).toContain("not valid for 127.0.0.1");
  expect(await refusal("truststore", "stranger")).toContain("rejects the node's own certificate");
  // As in Kafka, naming the same file again asks for a reload.
  install("stranger");
  expect(await node.fails(alter(`keystore.location=${keystoreOf(2)}`))).toContain("other nodes would reject");
  install("server");
  await node.succeeds(alter(`keystore.location=${keystoreOf(2)}`));
  await untilAccepted();
});

test("a new certificate for another host is refused on the peers' listeners, until it is replaced", async () => {
  install("elsewhere");
  await site.node(2).untilProblem(/^certificate_unfit_for_peers.* listener SSL.* not valid for 127\.0\.0\.1/m);
  await site.node(2).program!.waitFor(/other nodes would reject the new certificate of listener SSL/, TIMEOUT_MS);
  await site.node(2).untilProblem(/^certificate_unfit_for_peers.* listener CONTROLLER/m);
  expect(await shownName()).toBe("server");
  install("renewed");
  await untilAccepted();
  expect(await shownName()).toBe("renewed");
});

test("a new certificate from an unknown CA is refused, until the truststore has that CA", async () => {
  install("stranger");
  await site.node(2).untilProblem(/^certificate_unfit_for_peers.* listener SSL.* truststore/m);
  expect(await shownName()).toBe("renewed");
  // Node 2 reconnects, and must show the old certificate as a client too.
  await site.node(3).restart();
  await site.node(3).untilWell();
  await site.expectServed();
  const outsider = certificateText("stranger");
  writeFileSync(truststore, certificateText("authority") + outsider.slice(outsider.indexOf("-----BEGIN CERT")));
  await untilAccepted();
  expect(await shownName()).toBe("stranger");
  await site.expectServed();
  expect(site.node(2).log).not.toContain("certificate of listener OUTSIDE");
});

test("a node without a broker reports its listener's expired certificate", async () => {
  await using alone = new Site();
  const node = alone.add();
  alone.configure(node, "controller", {
    "controller.quorum.voters": `1@127.0.0.1:${node.port + 1}`,
    "listener.security.protocol.map": "CONTROLLER:SSL",
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": certificatePath("expired"),
  });
  await succeeds(`millrace format ${quoted(node.usual)}`);
  await node.start();
  const problems = await node.problems();
  expect(problems).toMatch(/^certificate_expired.* listener CONTROLLER/m);
  // Its own truststore has never accepted it, which says nothing about its peers.
  expect(problems).not.toContain("certificate_unfit_for_peers");
});
