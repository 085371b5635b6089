/** A `.proto` file. As in a descriptor, a map field is a repeated field of a nested entry message. */

/** The position of each name is its number in `FieldDescriptorProto.Type`. */
export const TYPE_NAMES = (
  "- double float int64 uint64 int32 fixed64 fixed32 bool string group message bytes uint32 enum " +
  "sfixed32 sfixed64 sint32 sint64"
).split(" ");
export const SCALARS = new Set(TYPE_NAMES.filter((name) => !["-", "group", "message", "enum"].includes(name)));
export const FIELD_NUMBER_MAX = 2 ** 29 - 1;
export const ENUM_NUMBER_MAX = 2 ** 31 - 1;

export type Constant =
  /** Each character is one byte, because escapes can spell bytes that are not UTF-8. */
  | { readonly kind: "string"; readonly bytes: string }
  /** A number or an identifier, with its sign. */
  | { readonly kind: "word"; readonly text: string }
  | { readonly kind: "list"; readonly items: readonly Constant[] }
  | { readonly kind: "message"; readonly entries: readonly Entry[] };

/** The name of an extension is in brackets. */
export type Entry = readonly [name: string, value: Constant];

export interface Option {
  /** The name of an extension is in parentheses. */
  readonly path: readonly string[];
  readonly value: Constant;
}

export interface Element {
  readonly name: string;
  readonly options: Option[];
}

/** Both ends are included. */
export type Range = readonly [first: number, last: number];

export interface Reserving {
  readonly reservedRanges: Range[];
  readonly reservedNames: string[];
}

export interface Field extends Element {
  readonly label: "optional" | "required" | "repeated" | undefined;
  /** As written: a scalar, or a name that may be relative. */
  readonly type: string;
  readonly number: number;
  readonly isGroup: boolean;
  readonly oneof: Element | undefined;
  readonly extendee: string | undefined;
}

export interface Scope {
  readonly messages: Message[];
  readonly enums: Enum[];
  readonly extensions: Field[];
}

export interface Message extends Element, Scope, Reserving {
  readonly fields: Field[];
  readonly oneofs: Element[];
  readonly extensionRanges: Range[];
  isMapEntry: boolean;
  /** A map entry that the text declares only through `map<>`. */
  isImplied: boolean;
}

export interface Enum extends Element, Reserving {
  readonly values: (Element & { readonly number: number })[];
}

export interface Method extends Element {
  readonly input: { readonly type: string; readonly isStream: boolean };
  readonly output: { readonly type: string; readonly isStream: boolean };
}

export interface Service extends Element {
  readonly methods: Method[];
}

export interface ProtoFile extends Scope {
  /** "2023" is that edition. A file without a syntax line is proto2. */
  syntax: "proto2" | "proto3" | "2023" | undefined;
  package: string;
  readonly imports: { readonly path: string; readonly modifier: "public" | "weak" | undefined }[];
  readonly options: Option[];
  readonly services: Service[];
}

export function emptyMessage(name: string): Message {
  return {
    name,
    options: [],
    fields: [],
    oneofs: [],
    messages: [],
    enums: [],
    extensions: [],
    extensionRanges: [],
    reservedRanges: [],
    reservedNames: [],
    isMapEntry: false,
    isImplied: false,
  };
}

export function qualified(scope: string, name: string): string {
  return scope === "" ? name : `${scope}.${name}`;
}

export function defaultJsonName(fieldName: string): string {
  return fieldName.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase());
}

export function mapEntryName(fieldName: string): string {
  return `${defaultJsonName(`_${fieldName}`)}Entry`;
}

export function optionNamed({ options }: Pick<Element, "options">, name: string): Constant | undefined {
  return options.find(({ path }) => path.length === 1 && path[0] === name)?.value;
}

export function word(text: string): Constant {
  return { kind: "word", text };
}

export function isTrue(constant: Constant | undefined): boolean {
  return constant?.kind === "word" && constant.text === "true";
}
