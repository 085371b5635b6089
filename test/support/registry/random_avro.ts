/** Random Avro schemas. Two schemas from one seed and different noise are similar, as successive versions are. */
import { SeededRandom } from "../programs/seeded_random.ts";

const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
/** Random data must be valid for these, which rules out a time of day and a low precision. */
const LOGICAL = [
  { type: "int", logicalType: "date" },
  { type: "long", logicalType: "timestamp-millis" },
  { type: "long", logicalType: "timestamp-micros" },
  { type: "long", logicalType: "local-timestamp-nanos" },
  { type: "bytes", logicalType: "decimal", precision: 900, scale: 2 },
  { type: "bytes", logicalType: "decimal", precision: 900, scale: 3 },
  { type: "bytes", logicalType: "decimal", precision: 990, scale: 2 },
];
const NAMESPACES = [undefined, undefined, undefined, "a", "a.b", ""];
const ATTRIBUTES = [{}, {}, {}, { doc: 'é "q" \u001f\n' }, { z: [1.5, 1e21, 1e-7, { b: null }], a: true }];
const DEFAULTS: Readonly<Record<string, unknown>> = {
  null: null,
  boolean: true,
  int: -1,
  long: 2 ** 40,
  float: 0.25,
  double: 12345678.5,
  bytes: "\u00ff",
  string: "s",
  array: [],
  map: {},
};

interface Generated {
  readonly json: unknown;
  /** What must be unique in a union. */
  readonly key: string;
  readonly default?: unknown;
}

export function randomAvro(seed: number, noise: SeededRandom, noiseRate: number): string {
  return JSON.stringify(new Generator(noise, noiseRate).type(seed, 0, "", false).json);
}

class Generator {
  readonly #noise: SeededRandom;
  readonly #noiseRate: number;
  readonly #defined: string[] = [];

  constructor(noise: SeededRandom, noiseRate: number) {
    this.#noise = noise;
    this.#noiseRate = noiseRate;
  }

  /** Each type draws from its own seed, so that a change in one place leaves the others alone. */
  type(seed: number, depth: number, namespace: string, isBranch: boolean): Generated {
    const random = new SeededRandom(seed);
    const pick = <Item>(items: readonly Item[]): Item => {
      const index = random.between(0, items.length - 1);
      return items[this.#noise.chance(this.#noiseRate) ? this.#noise.between(0, items.length - 1) : index]!;
    };
    const seeds = Array.from({ length: 5 }, () => random.between(0, 2 ** 31));
    const nested = ["record", "record", "array", "map", ...(isBranch ? [] : ["union", "union", "union"])];
    const leaves = ["primitive", "primitive", "primitive", "logical", "enum", "fixed", "name"];
    const kind = pick(
      depth === 0 ? [...nested, ...nested, "record", "enum"] : depth < 3 ? [...leaves, ...nested] : leaves,
    );
    // Avro 1.12 cannot refer to the null namespace from another one.
    const usable = kind === "name" ? this.#defined.filter((name) => namespace === "" || name.includes(".")) : [];
    if (usable.length > 0) {
      const name = pick(usable);
      return { json: name, key: name };
    }
    if (kind === "primitive" || kind === "name" || kind === "logical") {
      const json = kind === "logical" ? pick(LOGICAL) : pick(PRIMITIVES);
      const key = typeof json === "string" ? json : json.type;
      return { json, key, default: DEFAULTS[key] };
    }
    if (kind === "array" || kind === "map") {
      const element = this.type(seeds[0]!, depth + 1, namespace, false).json;
      const json = { ...pick(ATTRIBUTES), type: kind, [kind === "array" ? "items" : "values"]: element };
      return { json, key: kind, default: DEFAULTS[kind] };
    }
    if (kind === "union") {
      const branches: Generated[] = [];
      for (const each of seeds.slice(0, pick([1, 2, 2, 3, 4]))) {
        const definedBefore = this.#defined.length;
        const branch = this.type(each, depth + 1, namespace, true);
        if (branches.some(({ key }) => key === branch.key)) this.#defined.length = definedBefore;
        else branches.push(branch);
      }
      // Avro would also try `{}` as the default of a recursive record, which overflows its stack.
      const chosen = pick(branches);
      return {
        json: branches.map(({ json }) => json),
        key: kind,
        default: chosen.key === "map" ? undefined : chosen.default,
      };
    }
    const own = pick(NAMESPACES);
    const inner = own ?? namespace;
    let name = `N${seed % 1000}${pick(["", "x"])}`;
    while (this.#defined.some((each) => each.endsWith(name))) name += "y";
    const key = inner === "" ? name : `${inner}.${name}`;
    const aliases = pick([undefined, [`N${seed % 1000}`, `N${seed % 1000}x`], [`a.N${seed % 1000}`]]);
    const named = { aliases, ...pick(ATTRIBUTES), namespace: own, name, type: kind };
    this.#defined.push(key);
    if (kind === "fixed") return { json: { ...named, size: pick([1, 2, 16]) }, key };
    if (kind === "enum") {
      const symbols = pick([["A"], ["A", "B"], ["B", "A", "C"]]);
      return { json: { ...named, symbols, default: pick([undefined, "A"]) }, key, default: "A" };
    }
    const fields = seeds.slice(0, pick([0, 1, 2, 3, 3, 4, 5])).map((each, index) => {
      const type = this.type(each, depth + 1, inner, false);
      const [name, alias] = pick(["fg", "gf"]);
      return {
        ...pick(ATTRIBUTES),
        name: `${name}${index}`,
        type: type.json,
        default: pick([type.default, type.default, undefined]),
        aliases: pick([undefined, [`${alias}${index}`, "other"]]),
        order: pick([undefined, undefined, "ascending", "ignore"]),
      };
    });
    return { json: { ...named, fields }, key };
  }
}
