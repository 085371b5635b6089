/** Security settings and SASL messages are parsed as Java parses them, and arbitrary input is handled safely. */
import { describe, expect, test } from "bun:test";
import { PlainUsers, ScramExchange } from "../../../../engine/server/security/sasl_exchange.ts";
import { subjectOf } from "../../../../engine/core/model/distinguished_name.ts";
import { parseJaas } from "../../../../engine/core/config/jaas.ts";
import { parsePrincipalRules } from "../../../../engine/core/config/principal_rules.ts";
import {
  readClientFinal,
  readClientFirst,
  readServerFinal,
  readServerFirst,
} from "../../../../engine/core/model/scram_message.ts";
import { Chance } from "../../../support/chance.ts";

describe("a JAAS text", () => {
  const options = (text: string) => {
    const entry = parseJaas(text);
    return typeof entry === "string" ? entry : Object.fromEntries(entry.options);
  };

  // The expected values are the results of Kafka 4.3.1 for the same texts.
  test.each([
    ['m.M required a="b";', { a: "b" }],
    ["m.M REQUIRED;", {}],
    ["m.M required\n  user_a='x \"y\"'\n  b=c-d.e$;", { user_a: 'x "y"', b: "c-d.e$" }],
    ['m.M required a="\\101\\n\\q\\"" ; ', { a: 'A\nq"' }],
    ["/* one */ m.M required // two\n a=b / three\n ;", { a: "b" }],
    ["m.M required a=b a=c;", { a: "c" }],
  ])("%s", (text, expected) => {
    expect(options(text)).toEqual(expected);
  });

  test.each([
    ["", "no login module"],
    ["m.M a=b;", "the word required"],
    ['m.M required a="hidden"', "the ; at its end is missing"],
    ["m.M required a=1hidden;", "a value that begins with a digit"],
    ['m.M required a="hidden;', "a quote does not end"],
    ["m.M required a hidden;", "option 1 is none"],
    ["m.M required a=hidden; m.N required;", "it goes on behind its ;"],
  ])("is refused: %s", (text, reason) => {
    expect(options(text)).toContain(reason);
    expect(options(text)).not.toContain("hidden");
  });
});

describe("rules for the names of certificates", () => {
  const named = (rules: string, name: string) => {
    const mapping = parsePrincipalRules(rules);
    return typeof mapping === "string" ? mapping : mapping(name);
  };
  const DUKE = "CN=Duke,OU=ServiceUsers,O=Org,C=US";

  test.each([
    ["DEFAULT", DUKE],
    ["RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "Duke"],
    ["RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L", "duke"],
    ["RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/U , DEFAULT", "DUKE@SERVICEUSERS"],
    ["RULE:^CN=Other$/x/, RULE:.*O=([^,]+).*/$1\\/$9/", "Org/$9"],
    ["RULE:^CN=Duke$/x/", null],
    ["RULE:CN=Duke/x/", null],
  ])("%s", (rules, expected) => {
    expect(named(rules, DUKE)).toBe(expected);
  });

  test.each([
    ["", "no rule"],
    ["ANY", "does not begin"],
    ["RULE:a/b", "does not begin"],
    ["RULE:(/b/", "no regular expression"],
    ["DEFAULT DEFAULT", "does not begin"],
  ])("%s is refused", (rules, reason) => {
    expect(named(rules, DUKE)).toContain(reason);
  });
});

/** Written by X500Principal.getName() of Java 17 for the same certificates. */
const SUBJECTS: readonly (readonly [string, string])[] = [
  [
    '1.2.840.113549.1.9.1=#16056140622e63,CN=Jörg \\"J\\" \\<x\\>\\;\\#\\=1,OU=a+UID=77,O=Ex\\, Inc,L=Mitte,ST=Berlin,C=DE',
    [
      "MIICdjCCAh2gAwIBAgIUXx+IxMQBekZ/xdCz0MkcYH/DIwcwCgYIKoZIzj0EAwIwgZAxCzAJBgNVBAYTAkRFMQ8wDQYDVQQIDAZC",
      "ZXJsaW4xDjAMBgNVBAcMBU1pdHRlMRAwDgYDVQQKDAdFeCwgSW5jMRwwCAYDVQQLDAFhMBAGCgmSJomT8ixkAQEMAjc3MRowGAYD",
      "VQQDDBFKw7ZyZyAiSiIgPHg+OyM9MTEUMBIGCSqGSIb3DQEJARYFYUBiLmMwHhcNMjYxMjIxMjAxOTM0WhcNMjcwMTIwMjAxOTM0",
      "WjCBkDELMAkGA1UEBhMCREUxDzANBgNVBAgMBkJlcmxpbjEOMAwGA1UEBwwFTWl0dGUxEDAOBgNVBAoMB0V4LCBJbmMxHDAIBgNV",
      "BAsMAWEwEAYKCZImiZPyLGQBAQwCNzcxGjAYBgNVBAMMEUrDtnJnICJKIiA8eD47Iz0xMRQwEgYJKoZIhvcNAQkBFgVhQGIuYzBZ",
      "MBMGByqGSM49AgEGCCqGSM49AwEHA0IABF5JYOOcFPXe2BcJIGZB+zuEVLkd/IeuAlbLuuO3J021BJ1p206XKKDo9Ou3pFs7046e",
      "3X5LX25BcnT2evjQkLSjUzBRMB0GA1UdDgQWBBQBv9g50zw4zi/R2KCyln3t7FGpqDAfBgNVHSMEGDAWgBQBv9g50zw4zi/R2KCy",
      "ln3t7FGpqDAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0cAMEQCICsM7bTbRY6hJuZ2SEEGqktii5hGn7A/WyGGfh+nNuaG",
      "AiBhO4oHcKOwXYtvx9e5qCgxd5tpVor7DJXDK62jJR66yA==",
    ].join(""),
  ],
  [
    "2.5.4.4=#0c03537572,2.5.4.12=#0c024472,2.5.4.5=#13023132,STREET=Way 1,CN=\\ lead and trail\\ ,DC=ex,DC=com",
    [
      "MIICTjCCAfOgAwIBAgIUVDzQ4eQa15Bd4Ek84vt2VoVdCoEwCgYIKoZIzj0EAwIwfDETMBEGCgmSJomT8ixkARkWA2NvbTESMBAG",
      "CgmSJomT8ixkARkWAmV4MRkwFwYDVQQDDBAgbGVhZCBhbmQgdHJhaWwgMQ4wDAYDVQQJDAVXYXkgMTELMAkGA1UEBRMCMTIxCzAJ",
      "BgNVBAwMAkRyMQwwCgYDVQQEDANTdXIwHhcNMjYxMjIxMjAxOTM0WhcNMjcwMTIwMjAxOTM0WjB8MRMwEQYKCZImiZPyLGQBGRYD",
      "Y29tMRIwEAYKCZImiZPyLGQBGRYCZXgxGTAXBgNVBAMMECBsZWFkIGFuZCB0cmFpbCAxDjAMBgNVBAkMBVdheSAxMQswCQYDVQQF",
      "EwIxMjELMAkGA1UEDAwCRHIxDDAKBgNVBAQMA1N1cjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABNKy0+n173NeFpkTKP01qmFR",
      "MN01vASNbK2hJPDkYclsBk++x6uv+Jv7IumKcGYOJCIBvrsDGC9ZXG3MLxqK42OjUzBRMB0GA1UdDgQWBBR1cgp0ulZJUVcSXiXd",
      "6hhc1Iuy1DAfBgNVHSMEGDAWgBR1cgp0ulZJUVcSXiXd6hhc1Iuy1DAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0kAMEYC",
      "IQCX4oaynBLPwmjtrONzEmQmrqGrKcgeUK/sx71JEYJ9RAIhAIZx/fIxFtZAUSxNVpRhekI7zKTEB4aDSYcpNN9rersQ",
    ].join(""),
  ],
  [
    "OU=x\\+y,CN=\\#hash\\\\back",
    [
      "MIIBmzCCAUGgAwIBAgIUXAeh88UeYKRtnAzycp0j+JgU9YwwCgYIKoZIzj0EAwIwIzETMBEGA1UEAwwKI2hhc2hcYmFjazEMMAoG",
      "A1UECwwDeCt5MB4XDTI2MTIyMTIwMTkzNFoXDTI3MDEyMDIwMTkzNFowIzETMBEGA1UEAwwKI2hhc2hcYmFjazEMMAoGA1UECwwD",
      "eCt5MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEQbK15RGCPe+lSVDYJAe95HbrNInM5/5/gVrqB5fcPilty1RjHnEvy6tDJyUL",
      "A2z8by3IGwsCGRYvIul4eaZxoqNTMFEwHQYDVR0OBBYEFKQ7w3dGv5X6eFT7m/zefqCjQcDRMB8GA1UdIwQYMBaAFKQ7w3dGv5X6",
      "eFT7m/zefqCjQcDRMA8GA1UdEwEB/wQFMAMBAf8wCgYIKoZIzj0EAwIDSAAwRQIgDXz3SeITvf12zYdX3x8P2II9s6fGBTFpev60",
      "BrlqG+8CIQD10nplao7WojJgjpP2Up39E/m83LCr0e/BXZdWuB+cYw==",
    ].join(""),
  ],
  [
    "CN=\\ \\ ",
    [
      "MIIBcDCCARWgAwIBAgIUasOLT1mZbV+MUI2zs3Sjz7DPHTcwCgYIKoZIzj0EAwIwDTELMAkGA1UEAwwCICAwHhcNMjYxMjIxMjAx",
      "OTM0WhcNMjcwMTIwMjAxOTM0WjANMQswCQYDVQQDDAIgIDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABAZqCwHOdwiAW9i3qiXJ",
      "1kWUqW1RPXWdHI5FYFhX8M7yEqqdmjrOBoa7zeOEUh6cDmmp1wxMMFM2R1Ohh1jsAcyjUzBRMB0GA1UdDgQWBBR9lm4vIDrSYIJF",
      "39P91o2v4utM4jAfBgNVHSMEGDAWgBR9lm4vIDrSYIJF39P91o2v4utM4jAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0kA",
      "MEYCIQCEQ1yZgbvLUjMmb3a+neI8GJ2YykKEeL69x1yjL1/RJwIhAImnpXWqkNm//AgCSOH+6GYrBQGwCa/RoRagNPwvF40M",
    ].join(""),
  ],
];

test.each(SUBJECTS)("the subject of a certificate reads %s", (expected, certificate) => {
  expect(subjectOf(Buffer.from(certificate, "base64"))).toBe(expected);
});

describe("whatever comes", () => {
  const chance = new Chance(36);
  const PIECES = [
    "n,,",
    "n=",
    "a",
    ",r=",
    "x9",
    "=2C",
    "=",
    ",",
    "c=biws",
    ",p=",
    "AAAA",
    "==",
    "\0",
    "é",
    "s=",
    ",i=4096",
    "v=",
    "/",
    "\\",
    '"',
  ];
  const anything = () => Buffer.from(Array.from({ length: chance.below(12) }, () => chance.one(PIECES)).join(""));

  test("ends a login, and throws nothing", () => {
    const credential = {
      salt: Buffer.from("salt"),
      storedKey: Buffer.alloc(32),
      serverKey: Buffer.alloc(32),
      iterations: 4096,
    };
    const plain = new PlainUsers(new Map([["a", "x"]]));
    for (let round = 0; round < 5_000; round++) {
      const scram = new ScramExchange("SCRAM-SHA-256", (user) => (user === "a" ? credential : null));
      const first = scram.take(chance.is(0.5) ? Buffer.from("n,,n=a,r=x9") : anything());
      if (first.kind === "goesOn") expect(scram.take(anything()).kind).toBe("failed");
      else expect(first.kind).toBe("failed");
      const bytes = anything();
      const isRight = bytes.equals(Buffer.from("\0a\0x")) || bytes.equals(Buffer.from("a\0a\0x"));
      expect(plain.begin().take(bytes).kind).toBe(isRight ? "done" : "failed");
      for (const read of [readClientFinal, readClientFirst, readServerFinal, readServerFirst]) read(bytes);
    }
  });

  test("is a text of settings or is refused, in no time", () => {
    for (let round = 0; round < 5_000; round++) {
      const text = anything().toString();
      parseJaas(`m.M required ${text};`);
      parsePrincipalRules(`RULE:${text}`);
    }
    for (const long of [
      "a".repeat(30_000),
      '"'.repeat(30_000),
      "\\".repeat(30_001),
      "/*".repeat(15_000),
      ",a=".repeat(10_000),
    ]) {
      expect(typeof parseJaas(`m.M required x="${long}`)).toBe("string");
      expect(readClientFirst(Buffer.from(`n,,n=${long}`))).toBeNull();
      expect(typeof parsePrincipalRules(`RULE:${long}`)).toBe("string");
    }
  });

  test("in the place of a certificate is found out", () => {
    const whole = Buffer.from(SUBJECTS[0]![1], "base64");
    for (let round = 0; round < 5_000; round++) {
      const damaged = whole.subarray(0, chance.is(0.5) ? whole.length : chance.below(whole.length));
      const copy = Buffer.from(damaged);
      if (copy.length > 0) copy[chance.below(copy.length)] = chance.below(256);
      try {
        subjectOf(copy);
      } catch (error) {
        expect(error).toBeInstanceOf(RangeError);
      }
    }
  });
});
