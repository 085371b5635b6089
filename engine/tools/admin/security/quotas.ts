import { printable } from "../../../core/base/printable.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { plainNumber } from "../../../core/config/typed_quantity.ts";
import {
  describeClientQuotasRequest,
  describeClientQuotasResponse,
} from "../../../core/wire/api/48_describe_client_quotas.ts";
import {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../core/wire/api/49_alter_client_quotas.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { changesOf } from "../configs/config_changes.ts";
import { QUOTA_ENTITIES } from "../configs/config_entities.ts";
import type { Entity } from "../configs/config_entities.ts";
import { withConfigHint } from "../configs/config_names.ts";
import { alterLogins, describeLogins } from "./scram_users.ts";
import { javaDouble } from "../../shell/kafka_style.ts";
import type { ConfigChanges } from "../configs/config_changes.ts";

/** How DescribeClientQuotas matches a component. */
const MATCH_NAME = 0;
const MATCH_DEFAULT = 1;
const MATCH_ANY = 2;

export async function alterQuotas(
  cluster: Cluster,
  entities: readonly Entity[],
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const say = (text: string): void => (flags.script === null ? terminal.out(text) : undefined);
  const changes = await alterLogins(cluster, entities, changesOf(flags, terminal), say);
  if (changes.set.size + changes.remove.length > 0) await setQuotas(cluster, entities, changes, say);
  if (flags.script !== null) {
    const { name, type } = entities[0]!;
    const what = typeof name === "string"
      ? `config for ${type.slice(0, -1)} ${printable(name)}`
      : `default config for ${type} in the cluster`;
    terminal.out(`Completed updating ${what}.\n`);
  }
  return 0;
}

async function setQuotas(
  cluster: Cluster,
  entities: readonly Entity[],
  { remove, set }: ConfigChanges,
  say: (text: string) => void,
): Promise<void> {
  const entity = entities.map(({ name, type }) => {
    if (name === undefined) throw new UsageError("--alter needs --entity-name or --entity-default");
    return { entityType: QUOTA_ENTITIES.get(type)!, entityName: name };
  });
  const ops = [
    ...[...set].map(([key, text]) => ({ key, value: quotaValue(key, text), remove: false })),
    ...remove.map((key) => ({ key, value: 0, remove: true })),
  ];
  const answer = await cluster.any(
    { request: alterClientQuotasRequest, response: alterClientQuotasResponse },
    { entries: [{ entity, ops }], validateOnly: false },
  );
  const result = answer.entries[0]!;
  const what = describeQuotaEntity(entity);
  const refusal = withConfigHint(result.errorMessage, entities[0]!.type, ops.map(({ key }) => key));
  refuseError(result.errorCode, what, refusal);
  say(`Completed updating config for ${what}.\n`);
}

export async function describeQuotas(
  cluster: Cluster,
  entities: readonly Entity[],
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const components = entities.map(({ name, type }) => ({
    entityType: QUOTA_ENTITIES.get(type)!,
    ...matchOf(name),
  }));
  const answer = await cluster.any(
    { request: describeClientQuotasRequest, response: describeClientQuotasResponse },
    { components, strict: true },
  );
  refuseError(answer.errorCode, "quotas", answer.errorMessage);
  const entries = answer.entries ?? [];
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(entries)}\n`);
    return 0;
  }
  const isScript = flags.script !== null;
  if (!isScript) await describeLogins(cluster, entities, terminal);
  for (const { entity, values } of entries) {
    const pairs = values.map(({ key, value }) => `${key}=${isScript ? javaDouble(value) : value}`).join(", ");
    terminal.out(`Quota configs for ${describeQuotaEntity(isScript ? asInKafka(entity) : entity)} are ${pairs}\n`);
  }
  if (isScript) await describeLogins(cluster, entities, terminal);
  return 0;
}

function matchOf(name: string | null | undefined): { matchType: number; match: string | null } {
  if (name === undefined) return { matchType: MATCH_ANY, match: null };
  return name === null
    ? { matchType: MATCH_DEFAULT, match: null }
    : { matchType: MATCH_NAME, match: name };
}

function quotaValue(key: string, text: string): number {
  const value = Number(text);
  if (text.trim() === "" || !Number.isFinite(value)) {
    const plain = plainNumber(key, text);
    throw new UsageError(`${key}=${text}: ${plain === null ? "give a number" : `write ${key}=${plain}`}`);
  }
  return value;
}

type QuotaEntity = readonly { entityType: string; entityName: string | null }[];

/** kafka-configs names the user first, as "user-principal". */
function asInKafka(entity: QuotaEntity): QuotaEntity {
  const users = entity.filter(({ entityType }) => entityType === "user");
  const others = entity.filter((part) => !users.includes(part));
  return [...users.map((user) => ({ ...user, entityType: "user-principal" })), ...others];
}

function describeQuotaEntity(entity: QuotaEntity): string {
  return entity
    .map(({ entityName, entityType }) =>
      entityName === null ? `the default ${entityType}` : `${entityType} '${printable(entityName)}'`,
    )
    .join(", ");
}
