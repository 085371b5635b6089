/** Work is counted as the reads of stored versions' fields. */
import { expect, spyOn, test } from "bun:test";
import { candidateOf } from "../../../engine/registry/state/candidate.ts";
import type { Change, SchemaContent } from "../../../engine/registry/state/model.ts";
import { ParsedSchemas } from "../../../engine/registry/state/parsed_schemas.ts";
import type { PlanContext } from "../../../engine/registry/state/plan_context.ts";
import { planRegistration } from "../../../engine/registry/state/plan_register.ts";
import { RegistryState } from "../../../engine/registry/state/registry_state.ts";

const PLAIN: SchemaContent = { type: "AVRO", text: '"int"', references: [] };
const ownedBy = (owner: string): SchemaContent => ({ ...PLAIN, metadata: { properties: { owner } } });

class Registry {
  readonly state = new RegistryState();
  readonly #context: PlanContext = {
    state: this.state,
    schemas: new ParsedSchemas(this.state),
    paced: async (step) => step(),
  };

  apply(changes: readonly Change[]): void {
    for (const record of this.state.recordsOf(changes)) this.state.replay(record, { offset: 0 });
  }

  async register(subject: string, content: SchemaContent, id: number | null = null): Promise<number> {
    const candidate = candidateOf(this.#context, { content, normalizedBy: null, language: null });
    const { changes, result } = await planRegistration(this.#context, { subject, candidate, id, version: null });
    this.apply(changes);
    return result.id;
  }

  async workOf(action: () => Promise<unknown>): Promise<number> {
    let work = 0;
    for (const stored of this.state.allVersions()) {
      for (const [name, value] of Object.entries(stored)) {
        Object.defineProperty(stored, name, { get: () => (work++, value) });
      }
    }
    // A copy of an index reads no field.
    using walks = spyOn(this.state, "withId");
    const sized = (id: number) => RegistryState.prototype.withId.call(this.state, id);
    walks.mockImplementation((id) => {
      const versions = new Set(sized(id));
      return Object.assign(versions, { [Symbol.iterator]: () => versions.values().map((each) => (work++, each)) });
    });
    await action();
    return work;
  }
}

test.each<[string, (at: number) => SchemaContent, (registry: Registry) => Promise<number>]>([
  ["the same content", () => PLAIN, (registry) => registry.register("new", PLAIN)],
  ["other metadata", (at) => ownedBy(`team ${at}`), (registry) => registry.register("new", ownedBy("nobody"))],
  [
    "an import",
    () => PLAIN,
    (registry) => {
      registry.apply([{ kind: "mode", subject: "new", value: "IMPORT" }]);
      return registry.register("new", PLAIN, 1);
    },
  ],
])("a registration's work does not grow with the subjects that share its text: %s", async (_, contentOf, register) => {
  const workAmong = async (count: number): Promise<number> => {
    const registry = new Registry();
    for (let at = 0; at < count; at++) await registry.register(`s${at}`, contentOf(at));
    return registry.workOf(() => register(registry));
  };
  expect(await workAmong(200)).toBe(await workAmong(2));
});

test("a content keeps its id until its last version is removed", async () => {
  const registry = new Registry();
  const remove = (subject: string) => registry.apply([{ kind: "removeVersion", subject, version: 1 }]);
  const ids = [await registry.register("a", PLAIN), await registry.register("owned", ownedBy("x"))];
  ids.push(await registry.register("b", PLAIN));
  remove("a");
  ids.push(await registry.register("c", PLAIN));
  for (const subject of ["b", "c"]) remove(subject);
  ids.push(await registry.register("d", PLAIN), await registry.register("e", ownedBy("x")));
  expect(ids).toEqual([1, 2, 1, 1, 3, 2]);
  for (const subject of ["owned", "d", "e"]) remove(subject);
  expect(registry.state.contents.hasText(PLAIN.text)).toBe(false);
});
