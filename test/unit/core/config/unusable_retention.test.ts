/** Kafka or another release may have stored a value that this one cannot use. It may have asked to keep the records. */
import { expect, test } from "bun:test";
import { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";

const texts = (values: Record<string, string> = {}) => new Map(Object.entries(values));
const KEEPS_ALL = { cleanupPolicy: [], retentionMs: -1, retentionBytes: -1, localRetentionMs: -1 };

test("a topic's invalid retention or cleanup policy deletes nothing", () => {
  const own = texts({
    "cleanup.policy": "compact,compact",
    "retention.ms": "-2",
    "retention.bytes": "1T",
    "local.retention.ms": "long",
    "min.compaction.lag.ms": "long",
    "segment.ms": "long",
  });
  const config = BrokerConfig.defaults().logConfig(own);
  expect(config).toMatchObject({ ...KEEPS_ALL, segmentMs: 604_800_000 });
  expect(config.minCompactionLagMs).toBeGreaterThanOrEqual(Number.MAX_SAFE_INTEGER);
});

test("so does an invalid dynamic default, unless a valid value overrides it", () => {
  const invalid = texts({
    "log.cleanup.policy": "archive",
    "log.retention.ms": "1y",
    "log.retention.bytes": "1T",
    "log.local.retention.ms": "long",
  });
  const valid = texts({ "log.retention.ms": "5000" });
  const config = BrokerConfig.defaults();
  expect(config.withDynamic(invalid, texts()).logConfig(texts())).toMatchObject(KEEPS_ALL);
  expect(config.withDynamic(valid, invalid).logConfig(texts())).toMatchObject(KEEPS_ALL);
  expect(config.withDynamic(invalid, valid).logConfig(texts()).retentionMs).toBe(5000);
  expect(config.withDynamic(invalid, texts()).logConfig(texts({ "retention.ms": "9" })).retentionMs).toBe(9);
});
