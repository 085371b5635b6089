/** Object store settings for tiered storage, using the property names of Aiven's plugin for Apache Kafka. */
import { atLeast, parseConfigValue } from "./config_definition.ts";
import type { ConfigType, ConfigValue, ValueCheck } from "./config_definition.ts";
import { UsageError } from "../model/errors.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | null;
}

export type CredentialsProvider = "environment" | "webIdentity" | "profile" | "container" | "instance";

/** Null fields fall back to the `AWS_*` variables or to S3's defaults. */
export interface Bucket {
  readonly kind: "s3";
  readonly name: string;
  readonly endpoint: string | null;
  readonly region: string | null;
  readonly isPathStyle: boolean | null;
  readonly credentials: Credentials | null;
  readonly credentialsFile: string | null;
  readonly credentialsProvider: CredentialsProvider | null;
  readonly storageClass: string | null;
  readonly partBytes: number;
  /** An attempt times out after this long without progress. */
  readonly attemptMsMax: number;
}

export type StoreAddress = Bucket | { readonly kind: "folder"; readonly root: string };

export interface RemoteSettings {
  readonly address: StoreAddress;
  readonly keyPrefix: string;
  readonly chunkBytes: number;
  readonly cacheBytes: number;
  /** Null: the cache is in the first data directory. */
  readonly cacheDir: string | null;
  readonly readAheadBytes: number;
  readonly uploadBytesPerSecond: number;
  readonly metadataPartitions: number;
  /** Null: three, or one for each broker of a smaller cluster. */
  readonly metadataReplicas: number | null;
  readonly metadataMinIsr: number;
  /** Whether a restored or copied node takes ownership of the store during this startup. */
  readonly takesOver: boolean;
}

export interface Findings {
  readonly problems: string[];
  readonly unknown: string[];
  readonly withoutEffect: string[];
}

const MIB = 1024 * 1024;
const STORAGE = "rsm.config.storage.";
const TOPIC = "rlmm.config.remote.log.metadata.topic.";

export const BUCKET_NAME = `${STORAGE}s3.bucket.name`;
export const FOLDER_ROOT = `${STORAGE}root`;
export const KEY_PREFIX = "rsm.config.key.prefix";
export const TAKE_OVER = "rsm.config.take.over";

const OFF = /^(false)?$/i;
const STATIC_KEYS = `set ${STORAGE}aws.access.key.id and .secret.access.key, or the AWS_* variables`;
const CREDENTIALS_FILE = `${STORAGE}aws.credentials.file`;
const PROVIDER_CLASS = `${STORAGE}aws.credentials.provider.class`;
const STORAGE_CLASS = `${STORAGE}s3.storage.class`;

/** The classes of Amazon's SDK for Java. */
const PROVIDERS: ReadonlyMap<string, CredentialsProvider | "static" | null> = new Map([
  ["DefaultCredentialsProvider", null],
  ["StaticCredentialsProvider", "static"],
  ["EnvironmentVariableCredentialsProvider", "environment"],
  ["WebIdentityTokenFileCredentialsProvider", "webIdentity"],
  ["ProfileCredentialsProvider", "profile"],
  ["ContainerCredentialsProvider", "container"],
  ["InstanceProfileCredentialsProvider", "instance"],
]);

/** Each entry has a property name, its allowed values, and the reason for rejecting others. */
const REFUSED: readonly (readonly [string, RegExp, string])[] = [
  ["rsm.config.encryption.enabled", OFF, "Millrace cannot read segments that the plugin has encrypted"],
  ["rsm.config.segment.format", /^(kafka)?$/i, "Millrace cannot read Iceberg tables"],
  [`${STORAGE}backend.class`, /\.(S3|FileSystem)Storage$/, "the store must be S3 or a folder"],
  [STORAGE_CLASS, /^(?!(GLACIER|DEEP_ARCHIVE)$)/i, "consumers cannot read archived objects: use GLACIER_IR"],
  [STORAGE_CLASS, /^[\w.-]+$/, "that is not the name of a storage class"],
  [`${STORAGE}aws.certificate.check.enabled`, /^true$/i, "trust the store's CA with AWS_CA_BUNDLE"],
  ["remote.log.storage.manager.class.name", /^$|^io\.aiven\./, "only Aiven's object layout can be read"],
  ["remote.log.metadata.manager.class.name", /\.TopicBasedRemoteLogMetadataManager$/, "remove it"],
  ["remote.log.storage.manager.impl.prefix", /^rsm\.config\.$/, "remove it, and use rsm.config."],
  ["remote.log.metadata.manager.impl.prefix", /^rlmm\.config\.$/, "remove it, and use rlmm.config."],
];

const TUNING = new RegExp(
  "^rlmm\\.|^rsm\\.config\\.(fetch|metrics|custom\\.metadata|compression|encryption|key\\.prefix\\.mask|" +
    "storage\\.(overwrite|aws\\.checksum|s3\\.(legacy|api\\.call\\.timeout)))",
);

/** Parses `s3://bucket/prefix`. Returns null for any other text. */
export function parseS3Url(text: string): { readonly bucket: string; readonly prefix: string } | null {
  const [, bucket, path = ""] = /^s3:\/\/([\w.-]+)(?:\/(.*?)\/*)?$/.exec(text) ?? [];
  return bucket === undefined ? null : { bucket, prefix: path === "" ? "" : `${path}/` };
}

export function defaultBucket(name: string): Bucket {
  const unset = { endpoint: null, region: null, isPathStyle: null, credentials: null, storageClass: null };
  const sources = { credentialsFile: null, credentialsProvider: null };
  return { kind: "s3", name, ...unset, ...sources, partBytes: 8 * MIB, attemptMsMax: 60_000 };
}

/** Returns null if no store is configured. Appends to `findings`; messages never contain secrets. */
export function readRemoteSettings(all: ReadonlyMap<string, string>, findings: Findings): RemoteSettings | null {
  const file = new Properties(all, findings.problems);
  for (const [name, allowed, reason] of REFUSED) {
    const text = file.text(name);
    if (text !== null && !allowed.test(text)) findings.problems.push(`${name}=${text}: ${reason}`);
  }
  const bucket = readBucket(file);
  const root = file.text(FOLDER_ROOT);
  if (bucket !== null && root !== null) findings.problems.push(`set ${BUCKET_NAME} or ${FOLDER_ROOT}, not both`);
  const cacheBytes = file.number("rsm.config.fetch.chunk.cache.size", -1) ?? -1;
  const rest = {
    keyPrefix: file.text(KEY_PREFIX) ?? "",
    chunkBytes: file.number("rsm.config.chunk.size", 1) ?? 4 * MIB,
    // The plugin's -1 is no limit, which would fill the disk.
    cacheBytes: cacheBytes === -1 ? 1024 * MIB : cacheBytes,
    cacheDir: file.text("rsm.config.fetch.chunk.cache.path"),
    readAheadBytes: file.number("rsm.config.fetch.chunk.cache.prefetch.max.size", 0) ?? 16 * MIB,
    uploadBytesPerSecond: file.number("rsm.config.upload.rate.limit.bytes.per.second", 1) ?? Infinity,
    metadataPartitions: file.number(`${TOPIC}num.partitions`, 1) ?? 50,
    metadataReplicas: file.number(`${TOPIC}replication.factor`, 1),
    metadataMinIsr: file.number(`${TOPIC}min.isr`, 1) ?? 2,
    takesOver: file.parsed(TAKE_OVER, "boolean", null) === true,
  };
  for (const name of file.unread()) (TUNING.test(name) ? findings.withoutEffect : findings.unknown).push(name);
  const address = bucket ?? (root === null ? null : ({ kind: "folder", root } as const));
  return address === null ? null : { address, ...rest };
}

function readBucket(file: Properties): Bucket | null {
  const name = file.text(BUCKET_NAME);
  if (name === null) return null;
  const usual = defaultBucket(name);
  const accessKeyId = file.text(`${STORAGE}aws.access.key.id`);
  const secretAccessKey = file.text(`${STORAGE}aws.secret.access.key`);
  const sessionToken = file.text(`${STORAGE}aws.session.token`);
  const hasKey = accessKeyId !== null && secretAccessKey !== null;
  if (!hasKey && (accessKeyId ?? secretAccessKey ?? sessionToken) !== null) file.problems.push(STATIC_KEYS);
  return {
    ...usual,
    endpoint: file.text(`${STORAGE}s3.endpoint.url`),
    region: file.text(`${STORAGE}s3.region`),
    isPathStyle: file.parsed(`${STORAGE}s3.path.style.access.enabled`, "boolean", null) as boolean | null,
    credentials: hasKey ? { accessKeyId, secretAccessKey, sessionToken } : null,
    ...readCredentialSource(file, hasKey),
    storageClass: file.text(STORAGE_CLASS),
    partBytes: file.number(`${STORAGE}s3.multipart.upload.part.size`, 5 * MIB) ?? usual.partBytes,
    attemptMsMax: file.number(`${STORAGE}s3.api.call.attempt.timeout`, 1) ?? usual.attemptMsMax,
  };
}

function readCredentialSource(
  file: Properties,
  hasKey: boolean,
): Pick<Bucket, "credentialsFile" | "credentialsProvider"> {
  const credentialsFile = file.text(CREDENTIALS_FILE);
  const className = file.text(PROVIDER_CLASS);
  const provider = className === null ? null : PROVIDERS.get(className.split(".").at(-1)!);
  if (provider === undefined) {
    const known = [...PROVIDERS.keys()].join(", ");
    file.problems.push(`${PROVIDER_CLASS}=${className}: no Java class is loaded; use one of ${known}`);
  }
  if (provider === "static" && !hasKey) file.problems.push(`${PROVIDER_CLASS}=${className}: ${STATIC_KEYS}`);
  const yieldsToKey = hasKey && (provider === "static" || provider === "environment");
  if ([hasKey, credentialsFile !== null, className !== null && !yieldsToKey].filter(Boolean).length > 1) {
    file.problems.push(`set only one of ${STORAGE}aws.access.key.id, ${CREDENTIALS_FILE}, ${PROVIDER_CLASS}`);
  }
  return { credentialsFile, credentialsProvider: provider === "static" ? null : (provider ?? null) };
}

class Properties {
  readonly problems: string[];
  readonly #all: ReadonlyMap<string, string>;
  readonly #read = new Set<string>();

  constructor(all: ReadonlyMap<string, string>, problems: string[]) {
    this.#all = all;
    this.problems = problems;
  }

  text(name: string): string | null {
    this.#read.add(name);
    return this.#all.get(name)?.trim() || null;
  }

  number(name: string, least: number): number | null {
    return this.parsed(name, "long", atLeast(least)) as number | null;
  }

  parsed(name: string, type: ConfigType, check: ValueCheck | null): ConfigValue | null {
    const text = this.text(name);
    if (text === null) return null;
    const parsed = parseConfigValue({ name, type, check, fallback: null, documentation: "" }, text);
    if (!parsed.ok) this.problems.push(parsed.reason);
    return parsed.ok ? parsed.value : null;
  }

  unread(): string[] {
    return [...this.#all.keys()].filter((name) => /^(rsm|rlmm)\./.test(name) && !this.#read.has(name));
  }
}

/** Parses the value of `--remote`. Returns null for a local directory. Throws UsageError. */
export function parseRemoteFlag(text: string): ReturnType<typeof parseS3Url> {
  const url = parseS3Url(text);
  if (url !== null || (text !== "" && !text.includes("://"))) return url;
  throw new UsageError("--remote: give s3://BUCKET/PREFIX, or a folder");
}
