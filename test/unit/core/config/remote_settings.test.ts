import { expect, test } from "bun:test";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { parseS3Url } from "../../../../engine/core/config/remote_settings.ts";

const OF_PLUGIN = {
  "remote.log.storage.system.enable": "true",
  "remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager",
  "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.s3.S3Storage",
  "rsm.config.storage.s3.bucket.name": "logs",
  "rsm.config.storage.aws.access.key.id": "id",
  "rsm.config.storage.aws.secret.access.key": "hidden",
  "rsm.config.key.prefix": "one/",
  "rsm.config.chunk.size": "1000",
};
const parse = (more: Record<string, string>) => parseBrokerConfig(new Map(Object.entries({ ...OF_PLUGIN, ...more })));

test("the plugin's properties are taken, and none of them is described to clients", () => {
  const { config, unknown, withoutEffect } = parse({
    "rsm.config.fetch.chunk.cache.path": "/c",
    "rsm.config.fetch.chunk.cache.retention.ms": "1",
    "rsm.config.chunk.sise": "1",
  });
  expect(config!.remote).toMatchObject({
    keyPrefix: "one/",
    chunkBytes: 1000,
    cacheDir: "/c",
    address: { name: "logs", credentials: { secretAccessKey: "hidden" } },
  });
  expect([...config!.setNames].filter((name) => name.startsWith("rsm."))).toEqual([]);
  expect(unknown).toEqual(["rsm.config.chunk.sise"]);
  expect(withoutEffect).toContain("rsm.config.fetch.chunk.cache.retention.ms");
});

test("while tiering is off they have no effect", () => {
  const { config, withoutEffect } = parse({ "remote.log.storage.system.enable": "false" });
  expect(config!.remote).toBeNull();
  expect(withoutEffect).toContain("rsm.config.storage.s3.bucket.name");
});

test.each([
  ["rsm.config.encryption.enabled", "true", "cannot read segments that the plugin has encrypted"],
  ["rsm.config.segment.format", "iceberg", "Iceberg"],
  ["rsm.config.storage.backend.class", "io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage", "S3 or a folder"],
  ["remote.log.storage.manager.class.name", "com.example.Other", "only Aiven's object layout"],
  ["rsm.config.storage.s3.bucket.name", "", "needs a store"],
  ["rsm.config.storage.root", "/remote", "not both"],
  ["rsm.config.storage.aws.access.key.id", "", "set rsm.config.storage.aws.access.key.id and"],
  ["rsm.config.storage.s3.storage.class", "GLACIER", "archived objects"],
  ["rsm.config.storage.s3.storage.class", "deep_archive", "archived objects"],
  ["rsm.config.storage.s3.storage.class", "A\nB", "not the name of a storage class"],
  ["rsm.config.storage.aws.credentials.file", "/keys", "set only one of"],
  ["rsm.config.storage.aws.credentials.provider.class", "com.example.Vault", "no Java class is loaded"],
  ["rsm.config.chunk.size", "big", "rsm.config.chunk.size"],
  ["remote.log.manager.task.interval.ms", "0", "remote.log.manager.task.interval.ms"],
])("%s=%s is refused", (name, value, reason) => {
  const problems = parse({ [name]: value }).problems.join("\n");
  expect(problems).toContain(reason);
  expect(problems).not.toContain("hidden");
});

test.each([
  ["s3.storage.class", "GLACIER_IR", { storageClass: "GLACIER_IR" }],
  ["aws.credentials.file", "/keys", { credentialsFile: "/keys" }],
  [
    "aws.credentials.provider.class",
    "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider",
    { credentialsProvider: null },
  ],
  [
    "aws.credentials.provider.class",
    "software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider",
    { credentialsProvider: "container" },
  ],
])("%s=%s is taken", (name, value, address) => {
  const noKeys = { "rsm.config.storage.aws.access.key.id": "", "rsm.config.storage.aws.secret.access.key": "" };
  expect(parse({ ...noKeys, [`rsm.config.storage.${name}`]: value }).config!.remote).toMatchObject({ address });
});

test("an S3 URL has a bucket and a prefix", () => {
  expect(["s3://b", "s3://b/", "s3://b/x/y//", "s3://", "gs://b"].map(parseS3Url)).toEqual([
    { bucket: "b", prefix: "" },
    { bucket: "b", prefix: "" },
    { bucket: "b", prefix: "x/y/" },
    null,
    null,
  ]);
});
