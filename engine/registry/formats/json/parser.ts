import { describe, type Json, JsonNumber, type JsonObject, parseJson } from "../json_text.ts";
import { Budget, excerpt } from "../limits.ts";
import { inReference, referencesInOrder } from "../references.ts";
import { SchemaError, type SchemaSource } from "../schema.ts";
import { type Context, Documents, type Located } from "./documents.ts";
import { COUNT_KEYWORDS, JSON_TYPES, LIST_KEYWORDS, NUMBER_KEYWORDS, SUBSCHEMA_KEYWORDS } from "./node.ts";
import type { JsonType, Node } from "./node.ts";
import { canonicalText } from "./values.ts";

const TRUE: Node = {};
const FALSE: Node = { rejectsAll: true };
const APPLICATORS = ["$ref", "$dynamicRef", "$recursiveRef", "allOf", "anyOf", "oneOf", "if", "dependentSchemas"];
const KEYWORDS_BY_TYPE: readonly (readonly [JsonType, string])[] = [
  ["string", "minLength maxLength pattern"],
  ["number", NUMBER_KEYWORDS.join(" ")],
  ["array", "items prefixItems additionalItems minItems maxItems uniqueItems contains"],
  ["object", "properties patternProperties additionalProperties required minProperties maxProperties"],
  ["object", "dependencies dependentRequired dependentSchemas propertyNames"],
];
const TYPE_OF_KEYWORD = new Map(
  KEYWORDS_BY_TYPE.flatMap(([type, keys]) => keys.split(" ").map((key) => [key, type] as const)),
);

export function parseJsonSchema(source: SchemaSource): { json: Json; root: Node } {
  const budget = Budget.forSchema();
  const documents = new Documents(budget);
  for (const { name, source: each } of referencesInOrder(source)) {
    inReference(name, () => documents.add(name, parseJson(each.text, budget)));
  }
  const located = documents.add("", parseJson(source.text, budget));
  return { json: located.json, root: new NodeBuilder(documents, budget, source.isStored === true).build(located) };
}

interface Task {
  readonly json: JsonObject;
  readonly context: Context;
  readonly node: Node;
  readonly path: string;
}

class NodeBuilder {
  readonly #documents: Documents;
  readonly #budget: Budget;
  /** Grows while it is iterated, so chains and cycles of `$ref` need no recursion. */
  readonly #tasks = new Map<JsonObject, Task>();
  readonly #isStored: boolean;

  constructor(documents: Documents, budget: Budget, isStored: boolean) {
    this.#isStored = isStored;
    this.#documents = documents;
    this.#budget = budget;
  }

  build(located: Located): Node {
    const root = this.#node(located, "#");
    for (const task of this.#tasks.values()) {
      const { json, node, context } = task;
      if (json.has("default")) node.hasDefault = true;
      const isReference = json.has("$ref") && context.refHidesSiblings;
      for (const [key, value] of json) if (!isReference || key === "$ref") this.#tryKeyword(task, key, value);
      if (!context.refHidesSiblings && !APPLICATORS.some((key) => json.has(key))) node.evaluatesAlone = true;
    }
    return root;
  }

  #node({ json, context }: Located, path: string): Node {
    if (typeof json === "boolean") return json ? TRUE : FALSE;
    if (!(json instanceof Map)) return invalid(path, "a schema (an object or a boolean)", json);
    this.#budget.spend(8);
    if (!this.#tasks.has(json)) {
      this.#tasks.set(json, { json, context: this.#documents.contextOf(json, context), node: {}, path });
    }
    return this.#tasks.get(json)!.node;
  }

  /** A stored schema keeps working without its invalid keywords. */
  #tryKeyword(task: Task, key: string, value: Json): void {
    try {
      this.#keyword(task, key, value);
    } catch (error) {
      if (!(error instanceof SchemaError) || !(this.#isStored || task.context.isReferenced)) throw error;
      this.#budget.spend(100); // throws again if the budget was the cause
      if (key === "$ref" && typeof value === "string") task.node.missingRef = value;
    }
  }

  #keyword({ json, context, node, path: parent }: Task, key: string, value: Json): void {
    this.#budget.spend(2);
    const path = `${parent}/${key}`;
    const child = (item: Json, name?: string | number): Node =>
      this.#node({ json: item, context }, name === undefined ? path : `${path}/${name}`);
    const entries = (): [string, Json][] => (value instanceof Map ? [...value] : invalid(path, "an object", value));
    const implied = TYPE_OF_KEYWORD.get(key);
    if (implied && !node.impliedTypes?.includes(implied)) node.impliedTypes = [...(node.impliedTypes ?? []), implied];
    switch (key) {
      case "$ref":
      case "$recursiveRef":
      case "$dynamicRef": {
        const ref = textAt(path, value);
        const initial = this.#resolve(ref, context, path);
        const target = key === "$ref" ? initial : this.#documents.dynamicTarget(ref, initial);
        if (target !== undefined) node.ref = this.#node(target, ref);
        else node.dynamicProblem = `${key} ${describe(ref)} has several targets: declare its anchor in the root schema`;
        return;
      }
      case "type":
        node.types = [...new Set(Array.isArray(value) ? value : [value])].map((type) =>
          isOneOf(JSON_TYPES, type) ? type : invalid(path, `one of ${JSON_TYPES.join(", ")}`, type),
        );
        return;
      case "const":
      case "enum": {
        const items = key === "const" ? [value] : Array.isArray(value) ? value : invalid(path, "an array", value);
        const texts = items.map((item) => canonicalText(item, this.#budget));
        node.values = new Set(texts.filter((text) => node.values?.has(text) ?? true));
        return;
      }
      case "format":
        if (typeof value === "string") node.format = value;
        return;
      case "pattern":
        node.pattern = { source: textAt(path, value) };
        return;
      case "items":
        if (Array.isArray(value)) node.prefixItems = value.map(child);
        else node.items = child(value);
        return;
      case "uniqueItems":
        node.uniqueItems = typeof value === "boolean" ? value : invalid(path, "a boolean", value);
        return;
      case "required":
        node.required = namesAt(path, value);
        return;
      case "properties":
        node.properties = new Map(entries().map(([name, item]) => [name, child(item, name)]));
        return;
      case "patternProperties":
        node.patternProperties = entries().map(([source, item]) => [{ source }, child(item, source)]);
        return;
      case "dependencies":
      case "dependentRequired":
      case "dependentSchemas":
        for (const [name, item] of entries()) {
          if (Array.isArray(item)) (node.dependentRequired ??= new Map()).set(name, namesAt(path, item));
          else (node.dependentSchemas ??= new Map()).set(name, child(item, name));
        }
        return;
    }
    if (isOneOf(SUBSCHEMA_KEYWORDS, key)) {
      node[key] = child(value);
    } else if (isOneOf(LIST_KEYWORDS, key)) {
      node[key] = Array.isArray(value) ? value.map(child) : invalid(path, "an array of schemas", value);
    } else if (isOneOf(COUNT_KEYWORDS, key)) {
      node[key] =
        value instanceof JsonNumber && Number.isInteger(value.value) ? value : invalid(path, "an integer", value);
    } else if (isOneOf(NUMBER_KEYWORDS, key)) {
      // In draft 4, `exclusiveMinimum: true` modifies `minimum`.
      if (typeof value === "boolean" && key.startsWith("exclusive")) return;
      if (!(value instanceof JsonNumber)) invalid(path, "a number", value);
      if (key === "multipleOf" && !(value.value > 0)) invalid(path, "a positive number", value);
      const exclusive = key === "minimum" ? "exclusiveMinimum" : key === "maximum" ? "exclusiveMaximum" : key;
      node[json.get(exclusive) === true ? exclusive : key] = value;
    }
  }

  #resolve(ref: string, context: Context, path: string): Located {
    const target = this.#documents.resolve(ref, context);
    if (target !== undefined) return target;
    const advice = ref.startsWith("#") ? "" : "; schemas are never fetched, so register it and add a reference";
    throw new SchemaError(`${excerpt(path)}: ${describe(ref)} was not found${advice}`);
  }
}

function isOneOf<Name extends string>(names: readonly Name[], value: Json): value is Name {
  return (names as readonly Json[]).includes(value);
}

function textAt(path: string, value: Json): string {
  return typeof value === "string" ? value : invalid(path, "a string", value);
}

function namesAt(path: string, value: Json): Set<string> {
  return Array.isArray(value) ? new Set(value.map((item) => textAt(path, item))) : invalid(path, "an array", value);
}

function invalid(path: string, expected: string, found: Json): never {
  throw new SchemaError(`${excerpt(path)}: expected ${expected}, found ${describe(found)}`);
}
