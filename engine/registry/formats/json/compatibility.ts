/**
 * Whether a reader accepts everything that a writer allows, evaluated keyword by keyword as Confluent's registry does.
 */
import { Budget, PROBLEMS_MAX } from "../limits.ts";
import { problem } from "../problem.ts";
import { tightenedBounds } from "./bound_changes.ts";
import { Equality } from "./equality.ts";
import { hasDefault, type JsonType, type Node } from "./node.ts";
import { Overlap } from "./overlap.ts";
import { PatternMatcher } from "./patterns.ts";
import { type Shape, shapeOf, type Term } from "./shapes.ts";
import type { Policy } from "../schema.ts";
import { BranchIndex, conditionsOf } from "./branches.ts";

interface Finding {
  readonly type: string;
  /** Relative to the pair of schemas that was compared. */
  readonly path: string;
  readonly explanation: string;
}

type Findings = readonly Finding[];

const NONE: Findings = [];
const OVERLAP = found("COMBINED_TYPE_CHANGED", "the reader's oneOf refuses a value that matches two alternatives");
const ANYTHING: Node = {};
const ANY_NAME: Node = { types: ["string"] };
/** Smaller unions are cheaper to search than to index. */
const INDEXED_BRANCHES_MIN = 8;

export function jsonSchemaProblems(reader: Node, writer: Node, policy: Policy): string[] {
  return new Comparison(policy)
    .compare(reader, writer)
    .map((each) => problem(each.type, `#${each.path}`, each.explanation));
}

class Comparison {
  readonly #budget = Budget.forComparison();
  readonly #patterns = new PatternMatcher(this.#budget);
  /** A pair that is still being compared counts as compatible, which ends recursion. */
  readonly #results = new Map<Shape, Map<Shape, Findings>>();
  /** The pairs that count as compatible, in order. They are evaluated again if a pair that they may rely on fails. */
  readonly #accepted: [results: Map<Shape, Findings>, writer: Shape][] = [];
  readonly #reliedOn = new Set<Findings>();
  readonly #indexes = new Map<readonly Term[], BranchIndex>();
  readonly #isLenient: boolean;
  readonly #equality = new Equality(this.#budget);
  readonly #overlap: Overlap;
  #depth = 0;

  constructor(policy: Policy) {
    this.#isLenient = policy === "LENIENT";
    this.#overlap = new Overlap(this.#budget, this.#equality, this.#isLenient);
  }

  compare(readerTerm: Term, writerTerm: Term): Findings {
    this.#budget.spend(4, this.#depth);
    const reader = shapeOf(readerTerm, this.#budget);
    const writer = shapeOf(writerTerm, this.#budget);
    if (reader.kind === "anything" || writer.kind === "nothing") return NONE;
    const results = this.#results.get(reader) ?? new Map<Shape, Findings>();
    const known = results.get(writer);
    if (known !== undefined) {
      this.#reliedOn.add(known);
      return known;
    }
    const assumption: Findings = [];
    const mark = this.#accepted.length;
    this.#results.set(reader, results.set(writer, assumption));
    this.#depth++;
    const findings = this.#compareShapes(reader, writer).slice(0, PROBLEMS_MAX);
    this.#depth--;
    results.set(writer, findings);
    if (findings.length === 0) this.#accepted.push([results, writer]);
    else if (this.#reliedOn.has(assumption)) for (const [each, key] of this.#accepted.splice(mark)) each.delete(key);
    return findings;
  }

  #reads(reader: Term, writer: Term): boolean {
    return this.compare(reader, writer).length === 0;
  }

  #compareShapes(reader: Shape, writer: Shape): Findings {
    if (reader.kind === "union" && reader.isOneOf) {
      const findings = this.#compareShapes({ ...reader, isOneOf: false }, writer);
      return findings.length > 0 || this.#overlap.isRuledOut(reader.terms, writer) ? findings : OVERLAP;
    }
    // A `oneOf` within the reader must meet the writer's as a whole, because its branches exclude each other.
    if (writer.kind === "union" && !(writer.isOneOf && reader.kind === "intersection")) {
      // Each lost alternative costs a search of the reader's, so only the first is reported.
      let inner = NONE;
      for (const term of writer.terms) if (inner.length === 0) inner = this.compare(reader, term);
      if (inner.length === 0 || (writer.isOneOf && this.#hasBranchFor(reader, writer))) return NONE;
      const isNarrowed = reader.kind !== "union" || reader.terms.length < writer.terms.length;
      const summary = found("SUM_TYPE_NARROWED", "the reader lacks one of the writer's alternatives");
      return isNarrowed ? [...summary, ...inner] : inner;
    }
    if (reader.kind === "intersection") {
      const inner = reader.terms.flatMap((term) => this.#at("", this.compare(term, writer)));
      if (inner.length === 0 || (writer.kind === "intersection" && writer.terms.length >= reader.terms.length))
        return inner;
      return [...found("PRODUCT_TYPE_EXTENDED", "the reader combines more conditions than the writer"), ...inner];
    }
    if (reader.kind === "union" || writer.kind === "intersection") return this.#compareCandidates(reader, writer);
    if (reader.kind === "type" && writer.kind === "type") {
      if (reader.type === writer.type || (reader.type === "number" && writer.type === "integer")) {
        return this.#compareKeywords(reader.type, reader.node, writer.node);
      }
      if (reader.type === "integer" && writer.type === "number") {
        return found("TYPE_NARROWED", "the reader allows only integers, the writer all numbers");
      }
    }
    if (reader.kind === "enum" && writer.kind === "enum") return this.#compareValues(reader.values, writer.values);
    if (reader.kind === "not" && writer.kind === "not") {
      if (this.#reads(writer.negated, reader.negated)) return NONE;
      return found("NOT_TYPE_EXTENDED", "the reader excludes more than the writer", "/not");
    }
    if (reader.kind === "conditional" && writer.kind === "conditional") {
      return this.#compareConditionals(reader.node, writer.node);
    }
    if (reader.kind === "format") {
      if (writer.kind === "format") return compareFormats(reader.format, writer.format);
      if (writer.kind !== "type") return compareFormats(reader.format, undefined);
      return writer.type === "string" ? compareFormats(reader.format, writer.node.format) : NONE;
    }
    return found("TYPE_CHANGED", `the reader expects ${labelOf(reader)}, but the writer allows ${labelOf(writer)}`);
  }

  /** Whether one alternative of the reader accepts the whole of the writer's union. */
  #hasBranchFor(reader: Shape, writer: Shape): boolean {
    const hasUnion = (term: Term): boolean => conditionsOf(term, this.#budget).some(({ kind }) => kind === "union");
    return reader.kind === "union" && reader.terms.some((term) => hasUnion(term) && this.#reads(term, writer));
  }

  #compareConditionals(reader: Node, writer: Node): Findings {
    if (!this.#equality.holds(reader.if!, writer.if!)) {
      return found("CONDITION_CHANGED", "the reader has another condition than the writer", "/if");
    }
    return (["then", "else"] as const).flatMap((keyword) =>
      this.#at(`/${keyword}`, this.compare(reader[keyword] ?? ANYTHING, writer[keyword] ?? ANYTHING)),
    );
  }

  *#candidatePairs(reader: Shape, writer: Shape): Generator<readonly [Term, Term], void, undefined> {
    const conditions = writer.kind === "intersection" ? writer.terms : [];
    if (reader.kind === "union") {
      const unions = conditions.map((term) => shapeOf(term, this.#budget)).filter(({ kind }) => kind === "union");
      const exclusive = unions.filter((shape) => shape.kind === "union" && shape.isOneOf);
      for (const union of [...exclusive, ...unions]) yield [reader, union];
      const { terms } = reader;
      if (terms.length >= INDEXED_BRANCHES_MIN && !this.#indexes.has(terms)) {
        this.#indexes.set(terms, new BranchIndex(terms, this.#budget));
      }
      for (const term of this.#indexes.get(terms)?.candidatesFor(writer) ?? terms) yield [term, writer];
    }
    for (const term of conditions) yield [reader, term];
  }

  /** One alternative of the reader must accept the writer, or the reader must accept one of its conditions. */
  #compareCandidates(reader: Shape, writer: Shape): Findings {
    let closest = NONE;
    for (const [read, written] of this.#candidatePairs(reader, writer)) {
      const findings = this.compare(read, written);
      if (findings.length === 0) return NONE;
      const isOtherType = findings.some(({ type, path }) => type === "TYPE_CHANGED" && path === "");
      if (closest === NONE && !isOtherType) closest = findings;
    }
    const explanation = `nothing in the reader matches the writer's ${labelOf(writer)}`;
    return [...found("COMBINED_TYPE_SUBSCHEMAS_CHANGED", explanation), ...closest];
  }

  #compareValues(reader: ReadonlySet<string>, writer: ReadonlySet<string>): Findings {
    this.#budget.spend(reader.size + writer.size);
    const missing = [...writer].filter((value) => !reader.has(value));
    if (missing.length === 0) return NONE;
    const type = writer.size - missing.length === reader.size ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED";
    return found(type, `the reader lacks ${missing.slice(0, PROBLEMS_MAX).join(", ")}`, "/enum");
  }

  #compareKeywords(type: JsonType, reader: Node, writer: Node): Findings {
    const findings = tightenedBounds(type, reader, writer, this.#budget).flatMap(([name, text]) => found(name, text));
    if (type === "array")
      return findings.concat(this.#compareItems(reader, writer), this.#compareContains(reader, writer));
    if (type === "object")
      return findings.concat(this.#compareProperties(reader, writer), this.#compareDependencies(reader, writer));
    if (type === "string") findings.push(...compareFormats(reader.format, writer.format));
    if (type !== "string" || reader.pattern === undefined) return findings;
    this.#budget.spendOnText(reader.pattern.source.length);
    if (reader.pattern.source === writer.pattern?.source) return findings;
    const change = writer.pattern === undefined ? "PATTERN_ADDED" : "PATTERN_CHANGED";
    return findings.concat(found(change, `the reader requires the pattern ${reader.pattern.source}`));
  }

  #compareItems(reader: Node, writer: Node): Findings {
    const readRest = otherItems(reader);
    const writtenRest = otherItems(writer);
    const read = reader.prefixItems ?? [];
    const written = writer.prefixItems ?? [];
    const findings = Array.from({ length: Math.max(read.length, written.length) }, (_, index) =>
      this.#at(`/items/${index}`, this.#compareMember("ITEM", read[index], written[index], readRest, writtenRest)),
    ).flat();
    const isList = reader.items !== undefined && read.length === 0;
    const rest = isList ? this.compare(readRest, writtenRest) : this.#compareRest("ITEMS", readRest, writtenRest);
    findings.push(...this.#at(isList ? "/items" : "/additionalItems", rest));
    if (reader.uniqueItems && !writer.uniqueItems)
      findings.push(...found("UNIQUE_ITEMS_ADDED", "only the reader requires unique items"));
    return findings;
  }

  #compareContains(reader: Node, writer: Node): Findings {
    const read = reader.contains;
    const written = writer.contains;
    if (read === undefined) return NONE;
    const least = reader.minContains?.value ?? 1;
    const most = reader.maxContains?.value;
    const hasEnough =
      least <= 0 || (written !== undefined && least <= (writer.minContains?.value ?? 1) && this.#reads(read, written));
    const hasFewEnough =
      most === undefined ||
      (written !== undefined && most >= (writer.maxContains?.value ?? Infinity) && this.#equality.holds(read, written));
    if (hasEnough && hasFewEnough) return NONE;
    const type = written === undefined ? "CONTAINS_ADDED" : "CONTAINS_CHANGED";
    return found(type, `the writer may have too ${hasEnough ? "many" : "few"} items that match`, "/contains");
  }

  #compareProperties(reader: Node, writer: Node): Findings {
    const findings: Finding[] = [];
    for (const name of new Set([...(writer.properties?.keys() ?? []), ...(reader.properties?.keys() ?? [])])) {
      const read = reader.properties?.get(name);
      const written = writer.properties?.get(name);
      const rests = read && written ? [ANYTHING] : this.#undeclared(read ? writer : reader, name);
      let inner = rests.flatMap((rest) => this.#compareMember("PROPERTY", read, written, rest, rest));
      if (read !== undefined && reader.required?.has(name) && !writer.required?.has(name) && !hasDefault(read)) {
        const isUnopen = written === undefined && !this.#reads(rests[0]!, ANYTHING);
        const type = isUnopen ? "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL" : "REQUIRED_ATTRIBUTE_ADDED";
        inner = [...inner, ...found(type, "only the reader requires this property, and it has no default")];
      }
      findings.push(...this.#at(`/properties/${name}`, inner));
    }
    this.#budget.spend(reader.required?.size ?? 0);
    for (const name of reader.required ?? []) {
      if (reader.properties?.has(name) || writer.required?.has(name)) continue;
      findings.push(...found("REQUIRED_ATTRIBUTE_ADDED", `only the reader requires ${name}`, "/required"));
    }
    if (reader.propertyNames !== undefined) {
      const read = reader.propertyNames;
      const allowed = writer.propertyNames ?? ANY_NAME;
      if (!this.#reads(read, allowed) && !this.#reads(read, ANY_NAME)) {
        findings.push(...found("PROPERTY_NAMES_NARROWED", "the reader allows fewer names", "/propertyNames"));
      }
    }
    const written = new Map(writer.patternProperties?.map(([{ source }, node]) => [source, node]));
    this.#budget.spend(written.size + (reader.patternProperties?.length ?? 0));
    for (const [{ source }, node] of reader.patternProperties ?? []) {
      if (written.has(source))
        findings.push(...this.#at(`/patternProperties/${source}`, this.compare(node, written.get(source)!)));
    }
    const rest = this.#compareRest("PROPERTIES", otherProperties(reader), otherProperties(writer));
    return findings.concat(this.#at("/additionalProperties", rest));
  }

  /** The schema for a property that `properties` does not list, and those of patterns that may match it too. */
  #undeclared(node: Node, name: string): Node[] {
    const possible: Node[] = [];
    for (const [pattern, schema] of node.patternProperties ?? []) {
      const result = this.#patterns.tryMatch(pattern, name);
      if (result === true) return [...possible, schema];
      if (result !== false) possible.push(schema);
    }
    return [...possible, otherProperties(node)];
  }

  /** A side that does not declare the property or item treats it by its content model, which is its `rest`. */
  #compareMember(
    member: "PROPERTY" | "ITEM",
    read: Node | undefined,
    written: Node | undefined,
    readRest: Node,
    writtenRest: Node,
  ): Findings {
    const findings = this.compare(read ?? readRest, written ?? writtenRest);
    if (findings.length === 0 || (read !== undefined && written !== undefined)) return findings;
    const { kind } = shapeOf(read === undefined ? readRest : writtenRest, this.#budget);
    if (this.#isLenient && member === "PROPERTY" && (kind === "anything" || kind === "nothing")) return NONE;
    const noun = member.toLowerCase();
    if (kind === "anything") {
      const explanation = `the writer may have put any value into this ${noun}, which only the reader declares`;
      return found(`${member}_ADDED_TO_OPEN_CONTENT_MODEL`, explanation);
    }
    if (kind === "nothing")
      return found(`${member}_REMOVED_FROM_CLOSED_CONTENT_MODEL`, `the reader forbids this ${noun} of the writer`);
    const type = `${member}_${read === undefined ? "REMOVED" : "ADDED"}_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`;
    return [
      ...found(type, `one side declares this ${noun}, and the other's schema for additional ones differs`),
      ...findings,
    ];
  }

  #compareRest(members: "PROPERTIES" | "ITEMS", reader: Node, writer: Node): Findings {
    const findings = this.compare(reader, writer);
    if (findings.length === 0) return NONE;
    const isRestriction = reader.rejectsAll === true || shapeOf(writer, this.#budget).kind === "anything";
    if (this.#isLenient && members === "PROPERTIES" && isRestriction) return NONE;
    const noun = `additional ${members.toLowerCase()}`;
    if (reader.rejectsAll) return found(`ADDITIONAL_${members}_REMOVED`, `only the writer allows ${noun}`);
    return [
      ...found(`ADDITIONAL_${members}_NARROWED`, `the reader restricts ${noun} more than the writer`),
      ...findings,
    ];
  }

  #compareDependencies(reader: Node, writer: Node): Findings {
    const findings: Finding[] = [];
    for (const [name, needed] of reader.dependentRequired ?? []) {
      this.#budget.spend(1 + needed.size);
      const added = [...needed].find((each) => !writer.dependentRequired?.get(name)?.has(each));
      if (added === undefined) continue;
      const type = writer.dependentRequired?.has(name) ? "DEPENDENCY_ARRAY_EXTENDED" : "DEPENDENCY_ARRAY_ADDED";
      findings.push(...found(type, `only the reader requires ${added} with this property`, `/dependencies/${name}`));
    }
    for (const [name, read] of reader.dependentSchemas ?? []) {
      const written = writer.dependentSchemas?.get(name);
      const inner = written
        ? this.compare(read, written)
        : found("DEPENDENCY_SCHEMA_ADDED", "only the reader has this dependency");
      findings.push(...this.#at(`/dependencies/${name}`, inner));
    }
    return findings;
  }

  #at(prefix: string, findings: Findings): Findings {
    this.#budget.spend(2 * findings.length);
    return findings.map((finding) => ({ ...finding, path: prefix + finding.path }));
  }
}

function found(type: string, explanation: string, path = ""): Findings {
  return [{ type, path, explanation }];
}

function otherProperties(node: Node): Node {
  return node.additionalProperties ?? (node.evaluatesAlone ? node.unevaluatedProperties : undefined) ?? ANYTHING;
}

function otherItems(node: Node): Node {
  return node.items ?? node.additionalItems ?? (node.evaluatesAlone ? node.unevaluatedItems : undefined) ?? ANYTHING;
}

function compareFormats(read: string | undefined, written: string | undefined): Findings {
  if (read === undefined || read === written) return NONE;
  return found(written === undefined ? "FORMAT_ADDED" : "FORMAT_CHANGED", `the reader requires the format ${read}`);
}

function labelOf(shape: Shape): string {
  return shape.kind === "type" ? shape.type : shape.kind;
}
