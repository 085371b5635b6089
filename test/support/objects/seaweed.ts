/** SeaweedFS from conda-forge as an S3 server on loopback. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultBucket } from "../../../engine/core/config/remote_settings.ts";
import type { Bucket } from "../../../engine/core/config/remote_settings.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { S3Requests } from "../../../engine/io/objects/s3_requests.ts";
import { S3Store } from "../../../engine/io/objects/s3_store.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { cacheDir } from "../kafka/kafka.ts";
import { eventually } from "../node/nodes.ts";
import { fromCondaForge } from "../programs/obtained.ts";
import { startPeer } from "../programs/peer.ts";
import { freePorts, hasProgram } from "../programs/process.ts";
import type { Program } from "../programs/process.ts";

const FOLDER = "seaweedfs-4.18";
const PORTS = [
  "master.port",
  "master.port.grpc",
  "volume.port",
  "volume.port.grpc",
  "filer.port",
  "filer.port.grpc",
  "s3.port.grpc",
  "s3.port",
];
export const CREDENTIALS = { accessKeyId: "test-key-id", secretAccessKey: "test-secret-key", sessionToken: null };

export function whyNoSeaweed(): string | null {
  return existsSync(join(cacheDir(), FOLDER)) || hasProgram("micromamba") ? null : "no micromamba on this machine";
}

export class Seaweed {
  readonly root: string;
  readonly #ports = freePorts(PORTS.length);
  readonly endpoint = `http://127.0.0.1:${this.#ports.at(-1)}`;
  readonly bucket: Bucket = { ...defaultBucket("logs"), endpoint: this.endpoint, credentials: CREDENTIALS };
  readonly env = {
    AWS_ENDPOINT_URL_S3: this.endpoint,
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_SESSION_TOKEN: "",
  };
  program: Program | null = null;

  constructor(parent = tmpdir()) {
    this.root = mkdtempSync(join(parent, "millrace-seaweed-"));
  }

  /** Resolves when the bucket "logs" accepts writes. */
  async start(): Promise<this> {
    const bin = await fromCondaForge(FOLDER, ["seaweedfs=4.18"]);
    const credentials = [{ accessKey: CREDENTIALS.accessKeyId, secretKey: CREDENTIALS.secretAccessKey }];
    const identities = [{ name: "test", credentials, actions: ["Admin", "Read", "Write", "List"] }];
    writeFileSync(join(this.root, "s3.json"), JSON.stringify({ identities }));
    this.program = await startPeer(
      "SeaweedFS",
      [
        join(bin, "weed"),
        "server",
        "-dir=.",
        "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1",
        "-master.telemetry=false",
        "-s3",
        "-s3.port.iceberg=0",
        "-s3.config=s3.json",
        "-master.volumeSizeLimitMB=1024",
        "-volume.max=40",
        ...PORTS.map((name, at) => `-${name}=${this.#ports[at]}`),
      ],
      { cwd: this.root, untilReady: (program) => this.#untilWritable(program) },
    );
    return this;
  }

  async #untilWritable(program: Program): Promise<void> {
    await eventually(async () => {
      if (program.hasExited) return;
      await this.requests()
        .send({ method: "PUT", key: "" })
        .catch(() => null); // it may exist
      await this.requests().send({ method: "PUT", key: "ready", body: new Uint8Array(100_000) });
    });
    if (program.hasExited) throw new Error(`SeaweedFS has exited:\n${program.output}`);
  }

  requests(bucket = this.bucket): S3Requests {
    return new S3Requests(bucket, {}, new SystemClock(), new SystemRandom());
  }

  store(bucket = this.bucket): S3Store {
    return new S3Store(bucket, this.requests(bucket));
  }

  async keysBelow(folder: string): Promise<string[]> {
    return (await Array.fromAsync(this.store().list(folder))).map(({ key }) => key);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.program?.kill();
    rmSync(this.root, { recursive: true, force: true });
  }
}
