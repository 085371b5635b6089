import { describe, expect, test } from "bun:test";
import { hash, hmac } from "../../../engine/io/crypto/hmac.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const text = (value: string): Uint8Array => new TextEncoder().encode(value);

describe("hash", () => {
  test("gives the examples of FIPS 180-2", () => {
    expect(hex(hash("sha256", text("abc")))).toBe(
      "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
    );
    expect(hex(hash("sha512", text("abc")))).toStartWith("ddaf35a193617abacc417349ae204131");
  });
});

describe("hmac", () => {
  test("gives the first case of RFC 4231", () => {
    const key = new Uint8Array(20).fill(0x0b);
    expect(hex(hmac("sha256", key, "Hi There"))).toBe(
      "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7",
    );
    expect(hex(hmac("sha512", key, "Hi There"))).toStartWith("87aa7cdea5ef619d4ff0b4241a1d6cb0");
  });

  test("takes a key that is longer than a block", () => {
    const key = new Uint8Array(131).fill(0xaa);
    const data = "Test Using Larger Than Block-Size Key - Hash Key First";
    expect(hex(hmac("sha256", key, data))).toBe(
      "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54",
    );
    expect(hex(hmac("sha512", key, data))).toStartWith("80b24263c7c1a3ebb71493c1dd7be8b4");
  });
});
