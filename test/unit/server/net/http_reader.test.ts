import { expect, test } from "bun:test";
import { parseHead } from "../../../../engine/server/net/http_head.ts";
import { HttpReader } from "../../../../engine/server/net/http_reader.ts";
import { Chance } from "../../../support/chance.ts";

const LIMITS = { headBytesMax: 200, bodyBytesMax: 50 };
const POST = "POST /a?b=c?d HTTP/1.1\r\nHost: x\r\n";
const CHUNKED = `${POST}Transfer-Encoding: chunked\r\n\r\n`;
const STREAM =
  `GET / HTTP/1.1\r\nHost: x\r\n\r\n${POST}Content-Length: 4\r\nExpect: 100-continue\r\n\r\n\r\n\r\n` +
  `${CHUNKED}3;ext\r\nabc\r\nA\r\n0123456789\r\n0\r\nTrailer: 1\r\n\r\nGET /last HTTP/1.0\r\n\r\n`;

/** Describes what the reader makes of the text, given in pieces of these sizes. */
function read(text: string, size: () => number = () => text.length): string[] {
  const reader = new HttpReader(LIMITS);
  const found: string[] = [];
  for (let at = 0; at < text.length;) {
    reader.push(Buffer.from(text.slice(at, (at += size())), "latin1"));
    for (let step = reader.next(); step.kind !== "incomplete"; step = reader.next()) {
      if (step.kind === "refused") return [...found, step.status];
      if (step.kind !== "request") found.push(step.kind);
      else found.push([step.head.path, step.head.query, step.head.isPersistent, Buffer.from(step.body)].join(" "));
    }
    expect(reader.heldBytes).toBeLessThanOrEqual(LIMITS.headBytesMax + LIMITS.bodyBytesMax);
  }
  return found;
}

test("pipelined requests are read alike, however their bytes arrive", () => {
  const expected = ["/  true ", "continue", "/a b=c?d true \r\n\r\n", "/a b=c?d true abc0123456789", "/last  false "];
  for (const size of [1, 2, 7, STREAM.length]) expect(read(STREAM, () => size)).toEqual(expected);
});

test.each([
  [`${POST}Content-Length: 51\r\n\r\n`, "413"],
  [`${POST}Content-Length: -1\r\n\r\n`, "400"],
  [`${POST}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`, "400"],
  [`${POST}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`, "400"],
  [`${POST}Transfer-Encoding: gzip\r\n\r\n`, "400"],
  [`${CHUNKED}20\r\n${"x".repeat(32)}\r\n20\r\n`, "413"],
  [`${CHUNKED}1\r\nxy\r\n`, "400"],
  [`${CHUNKED}-1\r\n`, "400"],
  [CHUNKED + "1".repeat(201), "400"],
  [`${POST}X: ${"y".repeat(200)}\r\n\r\n`, "431"],
  [`GET /${"y".repeat(200)}`, "414"],
  [`${POST}Content-Length : 1\r\n\r\n`, "400"],
  [`${POST}Content-Length: 1\xa0\r\n\r\n`, "400"],
  [`${POST}X: 1\r\n Content-Length: 1\r\n\r\n`, "400"],
  [`${POST}X: 1\nContent-Length: 1\r\n\r\n`, "400"],
  [`${POST}X: 1\rContent-Length: 1\r\n\r\n`, "400"],
  [`${POST}X: \0\r\n\r\n`, "400"],
  [`${POST}no colon\r\n\r\n`, "400"],
  [`${POST}Host: x\r\n\r\n`, "400"],
  [`${POST}Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n`, "501"],
  [`${CHUNKED}1;a\rb\r\n`, "400"],
  [`${CHUNKED}0\r\nGET / HTTP/1.1\r\n\r\n`, "400"],
  ["POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", "400"],
  ["GET / HTTP/1.1\r\n\r\n", "400"],
  ["GET / HTTP/1.0\n\n", "400"],
  ["GET /a b HTTP/1.0\r\n\r\n", "400"],
  ["GET a HTTP/1.0\r\n\r\n", "400"],
  ["GET http://user@x/ HTTP/1.0\r\n\r\n", "400"],
  ["GET / HTTP/2.0\r\n\r\n", "505"],
])("%j is refused", (text, outcome) => {
  expect(read(text)).toEqual([expect.stringContaining(outcome)]);
});

test("an empty line first, a repeated length and a URL as the target are served, and the URL names the host", () => {
  expect(read(`\r\n${POST}Content-Length: 1\r\nContent-Length:1 \r\n\r\nx\r\n`)).toEqual(["/a b=c?d true x"]);
  expect(parseHead("GET HTTP://other:80?q HTTP/1.1\r\nHost: x")).toMatchObject({
    path: "/",
    query: "q",
    headers: new Map([["host", "other:80"]]),
  });
});

test("damaged streams throw nothing, and their outcome does not depend on the pieces", () => {
  const chance = new Chance(1);
  for (let round = 0; round < 2_000; round++) {
    let text = STREAM;
    for (let left = 1 + chance.below(3); left > 0; left--) {
      const at = chance.below(text.length);
      text =
        text.slice(0, at) +
        chance.one(["", "\r\n", "\n", "f", "9", ":", " ", "\xff"]) +
        text.slice(at + chance.below(3));
    }
    expect(read(text, () => 1 + chance.below(20))).toEqual(read(text));
  }
});
