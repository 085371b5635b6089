import type { Logger, LogLevel } from "../../io/logger.ts";
import { isAdjustable } from "../../io/logger.ts";
import type {
  DescribedConfig, DescribeRequest, DescribedResource,
} from "../../cluster/metadata/configs/describe_configs.ts";
import type { Outcome } from "../../cluster/metadata/plans/plan.ts";
import { DONE, refused } from "../../cluster/metadata/plans/plan.ts";
import type { AlteredResource, IncrementalAlteration } from "../../cluster/metadata/plans/plan_configs.ts";
import { AlterOperation } from "../../cluster/metadata/plans/plan_configs.ts";
import { ConfigSource, UNKNOWN_CONFIG_TYPE } from "../../core/config/config_definition.ts";
import { ErrorCode } from "../../core/model/error_code.ts";

/**
 * Log levels as configs of a broker (KIP-412): there is one logger, "root". Levels live as long as the
 * process. Kafka has two levels more than there are here, which count as their neighbours.
 */
const ROOT = "root";
const LEVELS: ReadonlyMap<string, LogLevel> = new Map([
  ["TRACE", "debug"],
  ["DEBUG", "debug"],
  ["INFO", "info"],
  ["WARN", "warn"],
  ["ERROR", "error"],
  ["FATAL", "error"],
]);

export function describeLoggers(
  logger: Logger,
  nodeId: number,
  request: DescribeRequest,
): DescribedResource {
  const { configurationKeys, resourceName, resourceType } = request;
  const refusal = nameRefusal(resourceName, nodeId);
  if (refusal !== null) return { ...refusal, resourceType, resourceName, configs: [] };
  const names = configurationKeys ?? [];
  const isAsked = names.length === 0 || names.includes(ROOT);
  const configs = isAsked && isAdjustable(logger) ? [describeRoot(logger.level)] : [];
  return { ...DONE, errorMessage: "", resourceType, resourceName, configs };
}

/** One resource of an IncrementalAlterConfigs request: all of it or nothing. */
export function alterLoggers(
  logger: Logger,
  nodeId: number,
  { configs, resourceName, resourceType }: IncrementalAlteration,
  validateOnly: boolean,
): AlteredResource {
  const refusal = nameRefusal(resourceName, nodeId) ?? changesRefusal(logger, configs);
  if (refusal === null && !validateOnly && isAdjustable(logger)) {
    for (const { value } of configs) logger.level = LEVELS.get(value!)!;
  }
  return { ...(refusal ?? DONE), resourceType, resourceName };
}

function describeRoot(level: LogLevel): DescribedConfig {
  return {
    name: ROOT,
    value: level.toUpperCase(),
    readOnly: false,
    configSource: ConfigSource.BROKER_LOGGER,
    isSensitive: false,
    synonyms: [],
    configType: UNKNOWN_CONFIG_TYPE,
    documentation: "",
  };
}

function nameRefusal(name: string, nodeId: number): Outcome | null {
  if (name === "") return invalid("Loggers are those of one broker: give its id.");
  if (!/^-?\d+$/.test(name)) return invalid(`Node id must be an integer, but it is: ${name}`);
  if (Number(name) === nodeId) return null;
  return invalid(`Unexpected node id. Expected ${nodeId}, but received ${name}`);
}

function changesRefusal(logger: Logger, configs: IncrementalAlteration["configs"]): Outcome | null {
  const names = configs.map(({ name }) => name);
  if (new Set(names).size !== names.length) return invalid("Error due to duplicate config keys");
  const nulls = configs.filter(({ configOperation, value }) =>
    value === null && configOperation !== AlterOperation.DELETE);
  if (nulls.length > 0) {
    return invalid(`Null value not supported for : ${nulls.map(({ name }) => name).join(", ")}`);
  }
  for (const { configOperation, name, value } of configs) {
    if (configOperation !== AlterOperation.SET && configOperation !== AlterOperation.DELETE) {
      return invalid(`Loggers cannot be altered by operation ${configOperation}.`);
    }
    if (name !== ROOT || !isAdjustable(logger)) {
      return refused(ErrorCode.INVALID_CONFIG, `Logger ${name} does not exist!`);
    }
    if (configOperation === AlterOperation.DELETE) return invalid("The root logger always has a level.");
    if (!LEVELS.has(value!)) {
      const levels = [...LEVELS.keys()].join(", ");
      return refused(ErrorCode.INVALID_CONFIG, `${value} is not a log level; use one of ${levels}.`);
    }
  }
  return null;
}

function invalid(text: string): Outcome {
  return refused(ErrorCode.INVALID_REQUEST, text);
}
