/** Confluent's data contract: the `metadata` and `ruleSet` of a schema. */
import { isJsonObject } from "../../core/base/json_object.ts";

/** The registry only stores and returns a contract; clients apply its rules. An empty part clears the inherited one. */
export interface Contract {
  readonly metadata?: object | undefined;
  readonly ruleSet?: object | undefined;
}

type Fields = Readonly<Record<string, unknown>>;

/** Makes the content of a version unique, so that a schema can be registered again as a new version. */
const VERSION_PROPERTY = "confluent:version";
const RULE_LISTS = ["migrationRules", "domainRules", "encodingRules"];
export const RULE_DEFAULTS: Fields = { kind: "TRANSFORM", mode: "WRITEREAD", disabled: false };

export function fieldsOf(value: unknown): Fields {
  return isJsonObject(value) ? value : {};
}

export function propertiesOf({ metadata }: Contract): Fields {
  return fieldsOf(fieldsOf(metadata)["properties"]);
}

export function rulesOf({ ruleSet }: Contract): Fields[] {
  return RULE_LISTS.flatMap((name) => fieldsOf(ruleSet)[name] ?? []).map(fieldsOf);
}

/** The same for all spellings of one contract. */
export function contractKeyOf({ metadata, ruleSet }: Contract): string {
  return `${keyOf(metadata)} ${keyOf(ruleSet)}`;
}

/** Such a contract matches only the version that it names. */
export function namesVersion(contract: Contract): boolean {
  return propertiesOf(contract)[VERSION_PROPERTY] != null;
}

/** A part that the client leaves out matches any. An empty one matches nothing while `latest` has one to clear. */
export function matchesContract(
  given: Contract,
  stored: Contract & { readonly version: number },
  latest: Contract,
): boolean {
  const version = propertiesOf(given)[VERSION_PROPERTY];
  if (version != null && String(version) !== String(propertiesOf(stored)[VERSION_PROPERTY] ?? stored.version))
    return false;
  const key = (part: object | undefined): string => keyOf(part ?? {}, VERSION_PROPERTY);
  return (["metadata", "ruleSet"] as const).every(
    (part) =>
      given[part] === undefined ||
      (key(given[part]) === key(stored[part]) && (key(given[part]) !== "" || key(latest[part]) === "")),
  );
}

/** A client that knows nothing of data contracts must not drop a rule, such as the encryption of a field. */
export function nextContract(given: Contract, latest: Contract, version: number, isNumbered: boolean): Contract {
  const next = (part: keyof Contract): object | undefined =>
    latest[part] === undefined && keyOf(given[part]) === "" ? undefined : (given[part] ?? latest[part]);
  const contract = { metadata: next("metadata"), ruleSet: next("ruleSet") };
  const properties = propertiesOf(contract);
  if (!isNumbered && !namesVersion(contract)) return contract;
  return {
    ...contract,
    metadata: { ...contract.metadata, properties: { ...properties, [VERSION_PROPERTY]: String(version) } },
  };
}

/** The same for all spellings of a part: clients differ in the order of sets, in defaults and empty fields. */
function keyOf(part: object | undefined, ignoredName?: string): string {
  const key = (value: unknown, isListed = false): string => {
    if (value === null) return "";
    if (typeof value !== "object") return JSON.stringify(String(value));
    let members: string[];
    if (Array.isArray(value))
      members = (value.some(isJsonObject) ? value : value.toSorted()).map((item) => key(item, true));
    else {
      members = Object.entries(value)
        .flatMap(([name, inner]) => {
          const text = name === ignoredName || (isListed && RULE_DEFAULTS[name] === inner) ? "" : key(inner);
          return text === "" ? [] : [`${JSON.stringify(name)}:${text}`];
        })
        .sort();
    }
    return members.length === 0 ? "" : `[${members.join()}]`;
  };
  return part === undefined ? "absent" : key(part);
}
