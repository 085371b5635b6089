/** The rules of `protoc` that matter for reading data. Those that concern only generated code are ignored. */
import type { Budget } from "../limits.ts";
import { SchemaError } from "../schema.ts";
import { defaultOf } from "./field_defaults.ts";
import { type EnumSymbol, type MessageSymbol, type Symbols, symbolsOf } from "./symbols.ts";
import { type Field, FIELD_NUMBER_MAX, isTrue, mapEntryName, optionNamed, SCALARS } from "./syntax_tree.ts";
import type { ProtoFile, Reserving } from "./syntax_tree.ts";

/** The descriptor library searches the oneofs for each field, and every proto3 `optional` adds one. */
export function chargeForOneofs(file: ProtoFile, budget: Budget): void {
  for (const symbol of symbolsOf(file)) {
    if (symbol.kind !== "message") continue;
    const { fields, oneofs } = symbol.message;
    budget.spend((fields.length * (oneofs.length + fields.filter(({ label }) => label === "optional").length)) / 64);
  }
}

export function validateFile(file: ProtoFile, symbols: Symbols, budget: Budget): void {
  chargeForOneofs(file, budget);
  for (const symbol of symbolsOf(file)) {
    if (symbol.kind === "message") validateMessage(symbol, symbols, budget);
    else if (symbol.kind === "enum") validateEnum(symbol, budget);
    else validateField(symbol.field, symbol.fullName, file, symbols, budget);
  }
  for (const { input, output } of file.services.flatMap((service) => service.methods)) {
    for (const { type } of [input, output]) symbols.message(type, file.package, budget);
  }
}

function validateMessage({ message, fullName, file }: MessageSymbol, symbols: Symbols, budget: Budget): void {
  const { fields } = message;
  checkUnique(
    fullName,
    "name",
    [...fields, ...message.oneofs].map(({ name }) => name),
  );
  checkUnique(
    fullName,
    "field number",
    fields.map(({ number }) => number),
  );
  checkReserved(fullName, message, fields, budget);
  for (const field of fields) {
    validateField(field, `${fullName}.${field.name}`, file, symbols, budget);
    const type = symbols.typeOf(field);
    if (type?.kind !== "message" || !type.message.isMapEntry) continue;
    if (field.label !== "repeated" || type.fullName !== `${fullName}.${mapEntryName(field.name)}`) {
      throw new SchemaError(`${fullName}.${field.name} uses the map entry ${type.fullName}; write map<KEY, VALUE>`);
    }
  }
  if (!message.isMapEntry) return;
  if (fields.map(({ name, number }) => name + number).join() !== "key1,value2" || fields.some(isUnfitForEntry)) {
    throw new SchemaError(`the map entry ${fullName} must have only the fields key = 1 and value = 2`);
  }
  const key = fields[0]!.type;
  if (!SCALARS.has(key) || ["float", "double", "bytes"].includes(key)) {
    throw new SchemaError(`the key of ${fullName} must be an integer, a bool or a string, not ${key}`);
  }
  if (message.messages.length + message.enums.length + message.extensions.length > 0) {
    throw new SchemaError(`the map entry ${fullName} cannot contain declarations`);
  }
}

function isUnfitForEntry(field: Field): boolean {
  return field.label === "repeated" || field.oneof !== undefined;
}

function validateField(field: Field, fullName: string, file: ProtoFile, symbols: Symbols, budget: Budget): void {
  const { number } = field;
  if (number < 1 || number > FIELD_NUMBER_MAX || (number >= 19_000 && number <= 19_999)) {
    throw new SchemaError(`the number of ${fullName} must be from 1 to ${FIELD_NUMBER_MAX}, and not 19000 to 19999`);
  }
  const type = symbols.typeOf(field);
  if (field.extendee !== undefined && type?.kind === "message" && type.message.isMapEntry) {
    throw new SchemaError(`the extension ${fullName} cannot be a map`);
  }
  if (optionNamed(field, "default") === undefined) return;
  if (file.syntax === "proto3") throw new SchemaError(`${fullName} cannot have a default in proto3`);
  if (defaultOf(field, symbols, budget) === undefined)
    throw new SchemaError(`the default of ${fullName} does not fit its type`);
}

function validateEnum({ enum: type, fullName, file }: EnumSymbol, budget: Budget): void {
  const [first] = type.values;
  if (first === undefined) throw new SchemaError(`the enum ${fullName} has no values`);
  if (file.syntax === "proto3" && first.number !== 0) {
    throw new SchemaError(`the first value of the enum ${fullName} must be 0 in proto3`);
  }
  checkUnique(
    fullName,
    "name",
    type.values.map(({ name }) => name),
  );
  if (!isTrue(optionNamed(type, "allow_alias")))
    checkUnique(
      fullName,
      "number",
      type.values.map(({ number }) => number),
    );
  checkReserved(fullName, type, type.values, budget);
}

function checkUnique(owner: string, what: string, values: readonly (string | number)[]): void {
  const seen = new Set<string | number>();
  for (const value of values) {
    if (seen.has(value)) throw new SchemaError(`${owner} uses the ${what} ${value} twice`);
    seen.add(value);
  }
}

function checkReserved(
  owner: string,
  { reservedNames, reservedRanges }: Reserving,
  members: readonly { name: string; number: number }[],
  budget: Budget,
): void {
  const names = new Set(reservedNames);
  budget.spend((members.length * reservedRanges.length) / 8);
  for (const { name, number } of members) {
    if (names.has(name) || reservedRanges.some(([first, last]) => number >= first && number <= last)) {
      throw new SchemaError(`${owner}.${name} = ${number} uses a reserved name or number`);
    }
  }
}
