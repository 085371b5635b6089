import type { Decoded, Decoding, Encoding, SubjectCheck } from "./message_api.ts";
import { base64Of, bytesOf, printableText, sizeOfBase64 } from "./bytes.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { INT32_MAX, NAME_BYTES_MAX, shortText, wholeNumber } from "./form_values.ts";
import { counted, indentedJson } from "./format.ts";
import { field, notice, select, withCommands } from "./parts.ts";
import { knownSession } from "./server.ts";

/** A text field takes seconds to lay out more. */
const EDITED_LENGTH_MAX = 512 * 1024;
/** The format of a new part until the registry or the user has decided it. */
const UNDECIDED = "";

export interface OriginalPart {
  readonly base64: string | null;
  readonly decoding: Decoding | undefined;
}

/** The fields of the produce dialog for a key or a value. */
export class PartInput {
  readonly content: Child;
  readonly input: HTMLInputElement | HTMLTextAreaElement;
  readonly #format: HTMLSelectElement;
  readonly #subject = h("input", { autocapitalize: "none" });
  readonly #version = h("input", { type: "number", min: "1", placeholder: "latest" });
  readonly #message = h("input", { placeholder: "the first", autocapitalize: "none" });
  readonly #schemaFields: HTMLElement;
  readonly #notes = h("div.stack");
  readonly #title: "Key" | "Value";
  readonly #decoded: Decoded | null;
  readonly #initial: string;
  readonly #initialContent: string;
  /** The format that the text is in. */
  #current: string;
  /** A text field reports every line break as LF, whatever it was given. */
  #lineBreak: string;
  /** A change of format converts the original, but says how to read what the user has typed or pasted. */
  #isTyped = false;
  /** Why the last change of format was undone. */
  #refusal: string | null = null;
  #topicSubject: string;
  /** Null while the registry is being asked. */
  #check: SubjectCheck | null = { exists: false };

  constructor(title: "Key" | "Value", subject: string, original: OriginalPart | null) {
    const decoded = original?.decoding !== undefined && "json" in original.decoding ? original.decoding : null;
    const hasRegistry = knownSession()?.node?.hasRegistry === true;
    const [format, text] =
      original === null && hasRegistry
        ? [UNDECIDED, ""]
        : decoded !== null
          ? ["original", decoded.json]
          : plainFormOf(original?.base64 ?? "");
    this.#title = title;
    this.#decoded = decoded;
    this.#current = format;
    this.#lineBreak = lineBreakOf(text) ?? "\n";
    this.#topicSubject = subject;
    const isMultiline = title === "Value" || /[\r\n]/.test(text);
    this.input = isMultiline ? h("textarea", { rows: 6, spellcheck: false }) : h("input", { placeholder: "none" });
    this.input.dir = "auto";
    this.#format = select(
      [
        ...(format === UNDECIDED ? [[UNDECIDED, "Choose…"] as const] : []),
        ["text", "Text"],
        ["base64", "Base64"],
        ...(hasRegistry ? [["subject", "JSON by a subject"] as const] : []),
        ...(decoded === null ? [] : [["original", "JSON by its schema"] as const]),
      ],
      format,
    );
    if (text.length > EDITED_LENGTH_MAX) {
      this.input.readOnly = this.#format.disabled = true;
      this.input.placeholder = "Too large to edit. It is sent unchanged.";
    } else if (decoded !== null && isMultiline) {
      this.input.value =
        indentedJson(text)
          ?.map((token) => token.text)
          .join("") ?? text;
    } else this.input.value = text;
    this.#subject.value = subject;
    this.#message.value = decoded?.schema.message ?? "";
    this.#schemaFields = h(
      "div.row.even",
      { hidden: true },
      field(`${title} subject`, this.#subject),
      field(`${title} version`, this.#version),
      field(`${title} Protobuf message`, this.#message),
    );
    this.#format.onchange = () => this.#changeFormat();
    this.input.addEventListener("input", () => {
      this.#isTyped = true;
      this.#refusal = null;
      this.#draw();
    });
    const fields = [field(title, this.input), field(`${title} format`, this.#format)];
    this.content = [h(isMultiline ? "div.stack" : "div.row.even", {}, fields), this.#schemaFields, this.#notes];
    this.#initial = this.#state;
    this.#initialContent = this.#content;
    this.#draw();
  }

  get isEdited(): boolean {
    return this.#state !== this.#initial;
  }

  /** Unlike `isEdited`, it ignores a conversion between text and base64. */
  get hasOtherContent(): boolean {
    return this.#content !== this.#initialContent;
  }

  get text(): string {
    return this.input.value.replaceAll("\n", this.#lineBreak);
  }

  /** Throws an Error if the part is to be sent and has no format, or if a field is not valid. */
  get encoding(): Encoding | null {
    if (this.#current === UNDECIDED && !this.#isNull)
      throw new Error(`Choose the ${this.#title.toLowerCase()} format.`);
    if (this.#current === "text" || this.#current === UNDECIDED) return null;
    const kind = this.#format.value as Encoding["kind"];
    const typed = kind === "subject" ? this.#version.value : "";
    return {
      kind,
      subject: shortText(`${this.#title} subject`, this.#subject.value, NAME_BYTES_MAX),
      version: typed === "" ? null : wholeNumber(`${this.#title} version`, typed, 1, INT32_MAX),
      message: shortText(`${this.#title} Protobuf message`, this.#message.value.trim(), NAME_BYTES_MAX),
    };
  }

  /** Why the part may not suit the consumers of the topic. */
  get warning(): string | null {
    const check = this.#check;
    const subject = this.#topicSubject;
    const format = this.#current;
    if (check === null || this.#isNull || format === "subject") return null;
    if ("problem" in check) return `The subject ${subject} could not be checked: ${check.problem}`;
    if (!check.exists) return null;
    if (format !== "original") return `The topic has the subject ${subject}, but these bytes are not encoded by it.`;
    const { registrations, schema } = this.#decoded!;
    if (registrations?.some((each) => each.subject === subject) === true) return null;
    const relation = registrations === undefined ? "may not be" : "is not";
    return `Schema ${schema.id ?? schema.guid} ${relation} a version of ${subject}, so the topic's consumers may fail.`;
  }

  setNull(isNull: boolean): void {
    this.input.disabled = isNull;
    this.#draw();
  }

  /** Takes the subject of the target topic, and what is known of it. That decides the format, unless the user has. */
  setSubject(subject: string, check: SubjectCheck | null): void {
    if (this.#subject.value === this.#topicSubject) this.#subject.value = subject;
    this.#topicSubject = subject;
    this.#check = check;
    if (this.#current === UNDECIDED && check !== null && "exists" in check) {
      this.#format.value = check.exists ? "subject" : "text";
      this.#changeFormat();
    } else this.#draw();
  }

  #changeFormat(): void {
    const from = this.#current;
    const to = this.#format.value;
    if (!this.#isTyped && from !== UNDECIDED && (from === "base64") !== (to === "base64")) {
      const converted = to === "base64" ? base64Of(this.text) : editableTextOf(this.input.value);
      if (converted === null || (this.input instanceof HTMLInputElement && converted.includes("\n"))) {
        this.#format.value = from;
        this.#refusal = "This is not base64 of a text that the field can hold. Clear it to change the format.";
        return this.#draw();
      }
      this.#lineBreak = lineBreakOf(converted)!;
      this.input.value = converted;
    }
    if (from === UNDECIDED) this.#format.options[0].remove();
    this.#current = to;
    this.#refusal = null;
    this.#schemaFields.hidden = to !== "subject";
    this.#draw();
  }

  #draw(): void {
    const dropped = this.isEdited && !this.#isNull ? this.#decoded?.schema.unknownFields : undefined;
    const loss = dropped && `This edit drops the fields that are not in the schema: ${dropped.join(", ")}.`;
    const lines = [this.#refusal, loss, this.warning].filter((line) => typeof line === "string");
    const isBase64 = this.#current === "base64" && !this.#isNull && this.text !== "";
    const size = isBase64 ? sizeOfBase64(this.text) : null;
    show(
      this.#notes,
      isBase64 && h("p.faint", {}, size === null ? "This is not valid base64." : `Base64 of ${counted(size, "byte")}.`),
      lines.map((line) => notice("warn", withCommands(line))),
    );
    this.#notes.hidden = lines.length === 0 && !isBase64;
  }

  get #isNull(): boolean {
    return this.input.disabled || (this.#title === "Key" && this.input.value === "" && !this.input.readOnly);
  }

  get #content(): string {
    return this.#current === "text" ? `base64 ${base64Of(this.text)}` : this.#state;
  }

  get #state(): string {
    return `${this.#format.value} ${this.text}`;
  }
}

/** Returns null if the text has a lone CR, or both CRLF and LF. */
function lineBreakOf(text: string): string | null {
  if (!text.includes("\r")) return "\n";
  return /\r(?!\n)|(?<!\r)\n/.test(text) ? null : "\r\n";
}

/** Returns null unless a text field can give the same bytes back. */
function editableTextOf(base64: string): string | null {
  try {
    const text = printableText(bytesOf(base64));
    return text === null || lineBreakOf(text) === null ? null : text;
  } catch {
    return null; // not base64
  }
}

function plainFormOf(base64: string): [format: string, text: string] {
  const text = editableTextOf(base64);
  return text === null ? ["base64", base64] : ["text", text];
}
