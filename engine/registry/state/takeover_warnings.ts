/** What another registry left in `_schemas` that behaves differently here. */
import { SchemaError, orError } from "../formats/schema.ts";
import { propertiesOf } from "./contracts.ts";
import { SETTINGS } from "./model.ts";
import type { PlanContext } from "./plan_context.ts";
import type { RegistryState } from "./registry_state.ts";

export interface Finding {
  readonly text: string;
  readonly items: readonly (string | number)[];
}

const NAMED_MAX = 10;
const ENCRYPTED_MARK = "__enc__";
/** Confluent's properties that give the default of a config setting, with the default here. */
const DEFAULTS: readonly (readonly [property: string, field: string, ours: string | boolean])[] = [
  ["schema.compatibility.level", "compatibility", "BACKWARD"],
  ["avro.compatibility.level", "compatibility", "BACKWARD"],
  ["schema.validate.new.schemas", "validateNewSchemas", true],
];
/** Properties that change its responses and have no counterpart here, with the value that changes nothing. */
const UNSUPPORTED: ReadonlyMap<string, string> = new Map([
  ["mode.mutability", "true"],
  ["schema.validate.fields", "false"],
  ["schema.providers", ""],
  ["resource.extension.class", ""],
  ["schema.registry.resource.extension.class", ""],
  ["authentication.method", "none"],
  ["access.control.allow.origin", ""],
]);

export function lineOf({ items, text }: Finding): string {
  const more = items.length > NAMED_MAX ? ` and ${items.length - NAMED_MAX} more` : "";
  return `${text}: ${items.slice(0, NAMED_MAX).join(", ")}${more}`;
}

export function findingsOf(...all: readonly (readonly [Iterable<string | number>, string])[]): Finding[] {
  return all.map(([items, text]) => ({ text, items: [...new Set(items)] })).filter(({ items }) => items.length > 0);
}

/** What stays true after the takeover, and is cheap enough to check at each load. */
export async function lastingFindings(context: PlanContext): Promise<Finding[]> {
  const { state } = context;
  const { contexts, keyTypes, unreadableOffsets } = state.skipped;
  const settings = [...state.configs()].flatMap(([, config]) =>
    Object.keys(config).filter((name) => !Object.hasOwn(SETTINGS, name) && config[name] !== false),
  );
  const encrypted = [...state.allVersions()].filter(
    (stored) => stored.metadata && ENCRYPTED_MARK in propertiesOf(stored),
  );
  return findingsOf(
    [unreadableOffsets, "the records at these offsets are unreadable, and were skipped"],
    [contexts, "contexts are not supported, so the subjects and settings of these are kept but not served"],
    [keyTypes, "these types of records are kept but not applied"],
    [settings, "these config settings are kept but not applied"],
    [encrypted.map(({ id }) => id), "the sensitive metadata of these ids is served encrypted"],
    [
      await ambiguousIds(context),
      "these ids belong to several schemas, so only clients that name a subject get theirs",
    ],
  );
}

/** Parses every schema. `properties` are those of Confluent's registry, or null if they are not known. */
export async function takeoverFindings(
  context: PlanContext,
  properties: ReadonlyMap<string, string> | null,
): Promise<Finding[]> {
  const { paced, schemas, state } = context;
  const unparsable: string[] = [];
  for (const stored of [...state.allVersions()]) {
    const result = await paced(() => orError(() => schemas.of(stored).serializedText()));
    if (result instanceof SchemaError) unparsable.push(`${stored.id} (${result.message})`);
  }
  const global = Object.keys(state.ownConfig(null) ?? {}).filter((name) => Object.hasOwn(SETTINGS, name));
  const inheriting = [...state.configs()].filter(([, config]) => global.some((name) => !(name in config)));
  return [
    ...defaultFindings(state, properties),
    ...findingsOf(
      [
        unparsable,
        "these ids do not parse, so only their exact text finds them, and compatibility checks against them fail",
      ],
      [
        inheriting.map(([subject]) => subject!),
        "these subjects have their own config, and here they also inherit the global settings",
      ],
    ),
  ];
}

function defaultFindings(state: RegistryState, properties: ReadonlyMap<string, string> | null): Finding[] {
  const { compatibilityLevel: compatibility, ...others } = state.ownConfig(null) ?? {};
  if (properties === null) {
    const text =
      "no global compatibility level is stored, so it is BACKWARD here. " +
      "If the old registry's properties set another, set it with PUT /config";
    return findingsOf([compatibility === undefined ? ["schema.compatibility.level"] : [], text]);
  }
  const stored: Readonly<Record<string, unknown>> = { compatibility, ...others };
  const valueOf = (name: string): string | undefined => properties.get(name)?.trim() || undefined;
  const differs = (name: string, ours: unknown): boolean =>
    (valueOf(name) ?? String(ours)).toLowerCase() !== String(ours).toLowerCase();
  const unstored = DEFAULTS.filter(([name, field, ours]) => stored[field] === undefined && differs(name, ours));
  return findingsOf(
    [
      unstored.map(([name, field, ours]) =>
        JSON.stringify({ [field]: typeof ours === "boolean" ? !ours : valueOf(name)!.toUpperCase() }),
      ),
      "these defaults are only in the properties file, so send them to the old registry with PUT /config",
    ],
    [
      [...UNSUPPORTED].filter(([name, ours]) => differs(name, ours)).map(([name]) => name),
      "these properties have no counterpart here",
    ],
  );
}

async function ambiguousIds({ paced, schemas, state }: PlanContext): Promise<Set<number>> {
  const ids = new Set<number>();
  for (const subject of [...state.subjects()]) {
    await paced(() => {
      for (const stored of state.versions(subject, true)) {
        const [first = stored] = state.withId(stored.id);
        const isSame = first.text === stored.text || schemas.fingerprint(first) === schemas.fingerprint(stored);
        if (!isSame) ids.add(stored.id);
      }
    });
  }
  return ids;
}
