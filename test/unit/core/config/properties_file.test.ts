/** Properties files are decoded as Java decodes them, in whichever encoding an editor saved them. */
import { describe, expect, test } from "bun:test";
import { misreadingText, parsePropertiesFile } from "../../../../engine/core/config/properties_file.ts";

const latin1 = (text: string) => new Uint8Array(Buffer.from(text, "latin1"));
const utf8 = (text: string) => new TextEncoder().encode(text);
const read = (bytes: Uint8Array) => {
  const { misreadings, properties } = parsePropertiesFile(bytes);
  return [Object.fromEntries(properties), misreadings.map(misreadingText)];
};

describe("a properties file", () => {
  test("is Latin-1, whatever else it could be", () => {
    expect(read(latin1("log.dirs=data-Müller\r\n"))).toEqual([{ "log.dirs": "data-Müller" }, []]);
    expect(read(latin1("a=\u0080\u009f\u00ff"))).toEqual([{ a: "\u0080\u009f\u00ff" }, []]);
    expect(read(latin1("a=M\\u00fcller \\u4e16"))).toEqual([{ a: "Müller 世" }, []]);
  });

  test("of UTF-8 names both readings, and what to write", () => {
    expect(read(utf8("# Größe\nlog.dirs=data-Müller\nb=ß\n"))).toEqual([
      { "log.dirs": "data-MÃ¼ller", b: "Ã\u009f" },
      [
        "log.dirs=data-MÃ¼ller is what Java reads, as Latin-1, and would be log.dirs=data-Müller as UTF-8: " +
          "to mean that, write log.dirs=data-M\\u00FCller",
        "b=Ã\\u009f is what Java reads, as Latin-1, and would be b=ß as UTF-8: to mean that, write b=\\u00DF",
      ],
    ]);
  });

  test("that begins with a byte-order mark loses its first line, and says so", () => {
    const [properties, notes] = read(utf8("\ufeffnode.id=5\nb=2")) as [object, string[]];
    expect(properties).toEqual({ "ï»¿node.id": "5", b: "2" });
    expect(notes).toEqual([expect.stringContaining("byte-order mark: ï»¿node.id=5 is what Java reads") as never]);
    expect(notes[0]).toEndWith("would be node.id=5 as UTF-8: save it without the mark");
    const [others, comment] = read(utf8("\ufeff# a comment\nb=ü")) as [object, string[]];
    expect(others).toEqual({ b: "Ã¼" });
    expect(comment).toEqual([
      expect.stringContaining("would be no property as UTF-8: save it without the mark") as never,
      expect.stringContaining("write b=\\u00FC") as never,
    ]);
  });

  test.each([
    ["UTF-16LE", Buffer.from("\ufeffa=1", "utf16le")],
    ["UTF-16LE", Buffer.from("a=1", "utf16le")],
    ["UTF-16BE", Buffer.from("\ufeffa=1", "utf16le").swap16()],
    ["UTF-16BE", Buffer.from("a=1", "utf16le").swap16()],
    ["UTF-32", Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])],
    ["no text", Buffer.from("PNG\r\n\0\0")],
  ])("of another kind is refused: %s", (name, bytes) => {
    expect(() => parsePropertiesFile(bytes)).toThrow(name);
  });
});

test("secrets that Java reads otherwise are told of without them", () => {
  const secrets = [
    'listener.name.x.plain.sasl.jaas.config=a.B required user_a="hïdden";',
    "ssl.key.password=hïdden",
    "ssl.keystore.key=hïdden",
    "SCRAM-SHA-256=[password=hïdden]",
  ];
  const { misreadings } = parsePropertiesFile(new TextEncoder().encode(secrets.join("\n")));
  expect(misreadings).toHaveLength(secrets.length);
  for (const one of misreadings) expect(misreadingText(one)).toMatch(/^[^ ]+=\.\.\. is read as Latin-1[^ïÃ]*$/);
});
