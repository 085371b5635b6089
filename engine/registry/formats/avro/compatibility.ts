/** Avro's schema resolution, with the verdicts of Apache Avro's `SchemaCompatibility`, and logical types. */
import { Budget, PROBLEMS_MAX } from "../limits.ts";
import { problem } from "../problem.ts";
import { misreading } from "./logical_types.ts";
import { type AvroType, type EnumType, isNamed, type NamedType, type RecordType, typeName } from "./types.ts";

/** The writer's types that each reader's type accepts besides itself. */
const PROMOTIONS: Partial<Record<AvroType["kind"], readonly AvroType["kind"][]>> = {
  long: ["int"],
  float: ["int", "long"],
  double: ["int", "long", "float"],
  bytes: ["string"],
  string: ["bytes"],
};

interface Finding {
  readonly type: string;
  /** Relative to the pair of types that was compared. */
  readonly path: string;
  readonly explanation: string;
}

const NONE: readonly Finding[] = [];

export function avroProblems(reader: AvroType, writer: AvroType): string[] {
  const root = isNamed(reader) ? reader.name.simple : reader.kind;
  return new Resolution()
    .compare(reader, writer, 0)
    .map((each) => problem(each.type, root + each.path, each.explanation));
}

class Resolution {
  readonly #budget = Budget.forComparison();
  /** A pair that is still being compared counts as compatible, which ends recursion. */
  readonly #results = new Map<NamedType, Map<NamedType, readonly Finding[]>>();

  compare(reader: AvroType, writer: AvroType, depth: number): readonly Finding[] {
    this.#budget.spend(1, depth++);
    if (writer.kind === "union") {
      const findings: Finding[] = [];
      for (const branch of writer.branches) this.#add(findings, "", this.compare(reader, branch, depth));
      return findings;
    }
    if (reader.kind === "union") return this.#compareBranches(reader.branches, writer, depth);
    const misread = misreading(reader, writer);
    if (misread !== null) return found("TYPE_MISMATCH", misread);
    if (reader.kind !== writer.kind) {
      if (PROMOTIONS[reader.kind]?.includes(writer.kind)) return NONE;
      return found("TYPE_MISMATCH", `the reader's ${typeName(reader)} cannot read the writer's ${typeName(writer)}`);
    }
    if ("element" in reader && "element" in writer) {
      return this.#add([], "[]", this.compare(reader.element, writer.element, depth));
    }
    if (!isNamed(reader) || !isNamed(writer)) return NONE;
    const results = this.#results.get(reader) ?? new Map<NamedType, readonly Finding[]>();
    if (!results.has(writer)) {
      this.#results.set(reader, results.set(writer, NONE));
      results.set(writer, this.#compareNamed(reader, writer, depth));
    }
    return results.get(writer)!;
  }

  #compareBranches(branches: readonly AvroType[], writer: AvroType, depth: number): readonly Finding[] {
    this.#budget.spend(branches.length / 4);
    // Avro takes the branch of the writer's own type, or else the first promotion, whatever its logical type is.
    const taken =
      branches.find((branch) => typeName(branch) === typeName(writer)) ??
      branches.find(({ kind }) => PROMOTIONS[kind]?.includes(writer.kind));
    const misread = taken === undefined ? null : misreading(taken, writer);
    if (misread !== null) return found("TYPE_MISMATCH", misread);
    let closest = NONE;
    for (const branch of branches) {
      if (isNamed(branch) && !(isNamed(writer) && namesMatch(branch, writer))) continue;
      const findings = this.compare(branch, writer, depth);
      if (findings.length === 0) return NONE;
      if (branch.kind === writer.kind) closest = findings;
    }
    const missing = found("MISSING_UNION_BRANCH", `no branch of the reader's union reads ${typeName(writer)}`);
    return this.#add(missing, "", closest);
  }

  #compareNamed(reader: NamedType, writer: NamedType, depth: number): Finding[] {
    this.#budget.spend(4);
    const findings = namesMatch(reader, writer)
      ? []
      : found("NAME_MISMATCH", `the reader's ${reader.name.full} has no alias for the writer's ${writer.name.full}`);
    if (reader.kind === "record" && writer.kind === "record") this.#compareFields(findings, reader, writer, depth);
    if (reader.kind === "enum" && writer.kind === "enum") findings.push(...this.#compareSymbols(reader, writer));
    if (reader.kind === "fixed" && writer.kind === "fixed" && reader.size !== writer.size) {
      findings.push(...found("FIXED_SIZE_MISMATCH", `the reader has ${reader.size} bytes, the writer ${writer.size}`));
    }
    return findings;
  }

  #compareSymbols(reader: EnumType, writer: EnumType): readonly Finding[] {
    if (reader.default !== undefined) return NONE;
    this.#budget.spend(writer.symbols.length);
    const missing = writer.symbols.filter((symbol) => !reader.indexOf.has(symbol)).slice(0, PROBLEMS_MAX);
    if (missing.length === 0) return NONE;
    return found("MISSING_ENUM_SYMBOLS", `the reader's enum has no default, and lacks ${missing.join(", ")}`);
  }

  #compareFields(findings: Finding[], reader: RecordType, writer: RecordType, depth: number): void {
    for (const field of reader.fields.values()) {
      this.#budget.spend(2 + field.aliases.length);
      const [match, other] = new Set([field.name, ...field.aliases].flatMap((name) => writer.fields.get(name) ?? []));
      let inner = NONE;
      if (match !== undefined && other !== undefined) {
        inner = found("NAME_MISMATCH", `its aliases match two of the writer's fields, ${match.name} and ${other.name}`);
      } else if (match !== undefined) {
        inner = this.compare(field.type, match.type, depth);
      } else if (field.default === undefined) {
        const explanation = `the writer has no field '${field.name}', so the reader needs a default value for it`;
        inner = found("READER_FIELD_MISSING_DEFAULT_VALUE", explanation);
      }
      this.#add(findings, `.${field.name}`, inner);
    }
  }

  #add(findings: Finding[], prefix: string, inner: readonly Finding[]): Finding[] {
    for (const finding of inner) {
      if (findings.length >= PROBLEMS_MAX) break;
      this.#budget.spend(1);
      findings.push({ ...finding, path: prefix + finding.path });
    }
    return findings;
  }
}

function found(type: string, explanation: string): Finding[] {
  return [{ type, path: "", explanation }];
}

function namesMatch(reader: NamedType, writer: NamedType): boolean {
  return reader.name.simple === writer.name.simple || reader.aliases.has(writer.name.full);
}
