/** Finds the target of a `$ref` among a schema and its references. Nothing is ever fetched. */
import { type Json, type JsonObject } from "../json_text.ts";
import { type Budget, excerpt, NAME_MAX } from "../limits.ts";
import { SchemaError } from "../schema.ts";

export interface Context {
  /** The URI that relative references start from. */
  readonly base: string;
  /** Before draft 2019-09, `$ref` hides the keywords beside it. */
  readonly refHidesSiblings: boolean;
  readonly idKeyword: "id" | "$id";
  /** The document is a reference, and so already stored. */
  readonly isReferenced: boolean;
}

export interface Located {
  readonly json: Json;
  readonly context: Context;
}

/** Lets `URL` resolve relative names. */
const DEFAULT_BASE = "schema://registry/";
const DATA_KEYWORDS = new Set(["enum", "const", "default", "examples"]);
const MAP_KEYWORDS = new Set([
  "properties",
  "patternProperties",
  "definitions",
  "$defs",
  "dependentSchemas",
  "dependencies",
]);

export class Documents {
  readonly #budget: Budget;
  readonly #byUri = new Map<string, Located>();
  /** Users often name a reference exactly as the `$ref` does, whatever the `$id` around it. */
  readonly #byName = new Map<string, Located>();
  readonly #contexts = new Map<JsonObject, Context>();
  /** By name. `$recursiveAnchor` has the empty name. */
  readonly #dynamicAnchors = new Map<string, Located[]>();

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  /** The schema itself has the empty name, and is added last so that its identifiers win. */
  add(name: string, json: Json): Located {
    const draft = json instanceof Map ? json.get("$schema") : undefined;
    const uses = (pattern: RegExp): boolean => typeof draft === "string" && pattern.test(draft);
    const base = this.#absolute(name.split("#")[0]!, DEFAULT_BASE);
    const idKeyword = uses(/draft-0[34]/) ? "id" : "$id";
    const located: Located = {
      json,
      context: { base, idKeyword, isReferenced: name !== "", refHidesSiblings: !uses(/draft\/20\d\d-/) },
    };
    this.#byUri.set(base, located);
    this.#byName.set(name, located);
    this.#index(json, located.context);
    return located;
  }

  /** The context inside an object, which its own `$id` may change. */
  contextOf(json: JsonObject, outer: Context): Context {
    return this.#contexts.get(json) ?? outer;
  }

  resolve(ref: string, { base }: Context): Located | undefined {
    const [address, fragment] = splitFragment(ref);
    const uri = this.#absolute(address, base);
    if (fragment === "" || fragment.startsWith("/")) {
      const document =
        this.#byUri.get(uri) ?? this.#byName.get(address) ?? this.#byName.get(ref) ?? this.#byName.get(uri);
      if (document === undefined && /^https?:\/\/json-schema\.org\//.test(uri))
        return { json: true, context: this.#byName.get("")!.context };
      return document && this.#follow(document, fragment);
    }
    const named = this.#byUri.get(uri) ?? this.#byName.get(address);
    const inner = named?.json instanceof Map ? this.contextOf(named.json, named.context).base : uri;
    return this.#byUri.get(`${inner}#${fragment}`);
  }

  /**
   * The target of a dynamic reference that resolves to `initial`: its anchor in the outermost resource on the path.
   * Undefined if that depends on the path. Every path starts in the schema itself.
   */
  dynamicTarget(ref: string, initial: Located): Located | undefined {
    const anchors = this.#dynamicAnchors.get(splitFragment(ref)[1]) ?? [];
    this.#budget.spend(anchors.length);
    if (anchors.length === 1 || !anchors.some(({ json }) => json === initial.json)) return initial;
    const root = this.#byName.get("")!;
    const { base } = root.json instanceof Map ? this.contextOf(root.json, root.context) : root.context;
    return anchors.findLast(({ context }) => context.base === base);
  }

  #follow(document: Located, pointer: string): Located | undefined {
    let { context } = document;
    let json: Json | undefined = document.json;
    for (const token of percentDecoded(pointer).split("/").slice(1)) {
      this.#budget.spend(2);
      const key = token.replaceAll("~1", "/").replaceAll("~0", "~");
      if (json instanceof Map) context = this.contextOf(json, context);
      json =
        json instanceof Map ? json.get(key) : Array.isArray(json) && /^\d+$/.test(key) ? json[Number(key)] : undefined;
    }
    return json === undefined ? undefined : { json, context };
  }

  #index(json: Json, outer: Context): void {
    if (Array.isArray(json)) for (const item of json) this.#index(item, outer);
    if (!(json instanceof Map)) return;
    let context = outer;
    const id = json.get(outer.idKeyword) ?? json.get("$id");
    const [address, fragment] = splitFragment(typeof id === "string" ? id : "");
    if (address !== "") {
      context = { ...outer, base: this.#absolute(address, outer.base) };
      if (fragment === "") this.#byUri.set(context.base, { json, context });
      if (fragment === "") this.#contexts.set(json, context);
      else context = outer;
    }
    for (const anchor of [fragment, json.get("$anchor"), json.get("$dynamicAnchor")]) {
      if (typeof anchor !== "string" || anchor === "") continue;
      this.#budget.spendOnText(context.base.length);
      this.#byUri.set(`${context.base}#${anchor}`, { json, context });
    }
    const isRecursive = json.get("$recursiveAnchor") === true && this.#byUri.get(context.base)?.json === json;
    const dynamic = isRecursive ? "" : json.get("$dynamicAnchor");
    if (typeof dynamic === "string") {
      if (!this.#dynamicAnchors.has(dynamic)) this.#dynamicAnchors.set(dynamic, []);
      this.#dynamicAnchors.get(dynamic)!.push({ json, context });
    }
    for (const [key, value] of json) {
      if (MAP_KEYWORDS.has(key) && value instanceof Map) for (const item of value.values()) this.#index(item, context);
      else if (!DATA_KEYWORDS.has(key)) this.#index(value, context);
    }
  }

  #absolute(address: string, base: string): string {
    if (address === "") return base;
    if (address.length + base.length > 2 * NAME_MAX) {
      throw new SchemaError(`the URI ${excerpt(address)} exceeds the limit of ${2 * NAME_MAX} characters`);
    }
    this.#budget.spend(30 + (address.length + base.length) / 4);
    try {
      return new URL(address, base).href;
    } catch {
      // A base such as a URN has no relative references, so the address can only match itself.
      return address;
    }
  }
}

function splitFragment(uri: string): [address: string, fragment: string] {
  const at = uri.indexOf("#");
  return at < 0 ? [uri, ""] : [uri.slice(0, at), uri.slice(at + 1)];
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
