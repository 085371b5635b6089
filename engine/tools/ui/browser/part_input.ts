import type { Decoding, Encoding } from "./api.ts";
import { bytesOf, textOf } from "./bytes.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { indentedJson } from "./format.ts";
import { field, select } from "./parts.ts";
import { knownSession } from "./server.ts";

/** A text field takes seconds to lay out more. */
const EDITED_LENGTH_MAX = 512 * 1024;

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
  readonly #initial: string;

  constructor(title: "Key" | "Value", subject: string, original: OriginalPart | null) {
    const decoded = original?.decoding !== undefined && "json" in original.decoding ? original.decoding : null;
    const [format, text] = decoded !== null ? ["original", decoded.json] : plainFormOf(original?.base64 ?? "");
    const isMultiline = title === "Value" || /[\r\n]/.test(text);
    this.input = isMultiline ? h("textarea", { rows: 6, spellcheck: false }) : h("input", { placeholder: "none" });
    this.input.dir = "auto";
    this.#format = select(
      [
        ["text", "Text"],
        ["base64", "Base64"],
        ...(knownSession()?.node?.hasRegistry === true ? [["subject", "JSON by a subject"] as const] : []),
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
    this.#format.onchange = () => (this.#schemaFields.hidden = this.#format.value !== "subject");
    const fields = [field(title, this.input), field(`${title} format`, this.#format)];
    this.content = [h(isMultiline ? "div.stack" : "div.row.even", {}, fields), this.#schemaFields];
    this.#initial = this.#state;
  }

  get isEdited(): boolean {
    return this.#state !== this.#initial;
  }

  get encoding(): Encoding | null {
    if (this.#format.value === "text") return null;
    const kind = this.#format.value as Encoding["kind"];
    const version = kind === "subject" ? Number(this.#version.value) || null : null;
    return { kind, subject: this.#subject.value, version, message: this.#message.value.trim() };
  }

  /** Selects the subject if it is among `subjects`, unless the user has begun to type. */
  suggest(subjects: readonly string[]): void {
    if (this.isEdited || !subjects.includes(this.#subject.value)) return;
    this.#format.value = "subject";
    this.#schemaFields.hidden = false;
  }

  get #state(): string {
    return `${this.#format.value} ${this.input.value}`;
  }
}

function plainFormOf(base64: string): [format: string, text: string] {
  const text = textOf(bytesOf(base64));
  return text === null ? ["base64", base64] : ["text", text];
}
