/** Contract tests for the S3 client on every runtime. It runs in a subprocess because the SDK reads the environment. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeIdentity } from "../../../engine/io/pki/certificates.ts";
import { run } from "../programs/process.ts";
import { RUNTIME_ENV } from "../runtimes/runtimes.ts";
import { MockAws } from "./mock_aws.ts";

export const S3_CLIENT = join(import.meta.dir, "s3_client.ts");
const KEYS = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };
const ROLE = "arn:aws:iam::123456789012:role/broker";
/** `MockAws.env` points the instance metadata endpoint at the mock. */
const WITH_INSTANCE = { AWS_EC2_METADATA_DISABLED: "false" };

export function s3ClientContract(command: readonly string[]): void {
  const dir = mkdtempSync(join(tmpdir(), "millrace-aws-"));
  afterAll(() => rmSync(dir, { recursive: true }));
  const file = (name: string, text: string): string => (writeFileSync(join(dir, name), text), join(dir, name));
  const profile = (keyId: string): string =>
    file("shared", `[default]\naws_access_key_id=${keyId}\naws_secret_access_key=s\n`);
  const client = async (aws: MockAws, env: object, settings: object = {}, size = 10): Promise<string> => {
    const { stderr, stdout } = await run([...command, String(size), JSON.stringify(settings)], {
      env: { ...RUNTIME_ENV, ...aws.env, ...env },
    });
    return (stdout + stderr).trim();
  };

  test.each<[string, string, (url: string) => object]>([
    ["a web identity", "sts", () => ({ AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "proof\n") })],
    [
      "a container",
      "container",
      (url) => ({
        AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/container`,
        AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("token", "proof\n"),
      }),
    ],
    ["an instance", "instance", () => WITH_INSTANCE],
    [
      "a profile",
      "sts",
      () => ({
        AWS_PROFILE: "p",
        AWS_SHARED_CREDENTIALS_FILE: profile("base"),
        AWS_CONFIG_FILE: file("config", `[profile p]\nrole_arn=${ROLE}\nsource_profile=default\n`),
      }),
    ],
  ])("takes the role of %s, and renews its credentials", async (_, source, envOf) => {
    using aws = await new MockAws().start();
    aws.onPut = () => aws.revoked.add(`${source}1`);
    expect(await client(aws, envOf(aws.url))).toBe("same");
    expect(aws.signers).toEqual([`${source}1 token`, `${source}2 token`]);
  });

  test("reads the shared credentials file again", async () => {
    using aws = await new MockAws().start();
    aws.onPut = () => (aws.revoked.add("old"), profile("new"));
    expect(await client(aws, { AWS_SHARED_CREDENTIALS_FILE: profile("old") })).toBe("same");
    expect(aws.signers).toEqual(["old -", "new -"]);
  });

  test("reads the plugin's credentials file again, with either form of its names", async () => {
    using aws = await new MockAws().start();
    const write = (prefix: string, value: string): string =>
      file(
        "plugin",
        ["access.key.id", "secret.access.key", "session.token"]
          .map((name) => `${prefix}aws.${name}=${value} \r\n`)
          .join(""),
      );
    aws.onPut = () => (aws.revoked.add("old"), write("rsm.config.storage.", "new"));
    expect(await client(aws, KEYS, { credentialsFile: write("", "old") })).toBe("same");
    expect(aws.signers).toEqual(["old old", "new new"]);
  });

  test("prefers keys to a profile, and a named provider to keys", async () => {
    using aws = await new MockAws().start();
    await client(aws, { ...KEYS, AWS_PROFILE: "p" });
    await client(aws, { ...KEYS, ...WITH_INSTANCE }, { credentialsProvider: "instance" });
    expect(aws.signers).toEqual(["key -", "key -", "instance1 token", "instance1 token"]);
  });

  test("takes no other identity in place of one that fails, and says what is wrong", async () => {
    using aws = await new MockAws().start();
    const refused = { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "forged") };
    expect(await client(aws, { ...WITH_INSTANCE, ...refused })).toContain("credentials: web identity: ");
    expect(await client(aws, { ...WITH_INSTANCE, AWS_PROFILE: "typo" })).toContain("[typo]");
    expect(await client(aws, {})).toMatch(/set AWS_ACCESS_KEY_ID.*AWS_EC2_METADATA_DISABLED/);
    expect(aws.signers).toEqual([]);
  });

  test("trims variables, and refuses bad characters within them without repeating the value", async () => {
    using aws = await new MockAws().start();
    const env = { ...KEYS, AWS_SESSION_TOKEN: "t", AWS_REGION: "eu-west-1", AWS_ENDPOINT_URL_S3: `${aws.url}/` };
    const entries = Object.entries(env);
    expect(await client(aws, Object.fromEntries(entries.map(([name, value]) => [name, `${value}\r\n`])))).toBe("same");
    const refusal = /^the S3 [\w ]+ has a line break or another character that is not allowed$/;
    for (const [name, value] of entries) expect(await client(aws, { ...env, [name]: `${value}\nx` })).toMatch(refusal);
    expect(await client(aws, { ...env, AWS_ACCESS_KEY_ID: "“key”" })).toMatch(refusal);
    expect(aws.signers).toEqual(["key t", "key t"]);
  });

  test("trusts the CA in AWS_CA_BUNDLE, for S3 and for STS", async () => {
    const validity = { days: 1, nowMs: Date.now() };
    const newCa = (commonName: string) => makeIdentity({ ...validity, commonName, hosts: [], authority: null });
    const authority = await newCa("ours");
    const other = await newCa("other");
    const identity = await makeIdentity({ ...validity, commonName: "s3", hosts: ["127.0.0.1"], authority });
    using aws = await new MockAws(identity).start();
    const role = { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "proof") };
    const AWS_CA_BUNDLE = file("bundle", `${other.certificate}# ours\n${authority.certificate}`);
    const [large, untrusted, missing] = await Promise.all([
      client(aws, { ...role, AWS_CA_BUNDLE }, {}, 1 << 20),
      client(aws, { ...KEYS, AWS_CA_BUNDLE: file("other", other.certificate) }),
      client(aws, { ...KEYS, AWS_CA_BUNDLE: join(dir, "typo") }),
    ]);
    expect(large).toBe("same");
    expect(await client(aws, { ...KEYS, AWS_CA_BUNDLE })).toBe("same");
    expect(untrusted).toStartWith(`PUT s3://logs/k: ${aws.url}: `);
    expect(missing).toMatch(/^AWS_CA_BUNDLE=.*typo: it cannot be read \(ENOENT\)/);
    expect(aws.signers).toEqual(["sts1 token", "sts1 token", "key -", "key -"]);
  });

  test("finishes an upload and a download that each take eight timeouts", async () => {
    using aws = await new MockAws().start();
    const partBytes = 48 << 20;
    const attemptMsMax = 600;
    aws.bytesPerMs = partBytes / (8 * attemptMsMax);
    expect(await client(aws, KEYS, { partBytes, attemptMsMax }, partBytes)).toBe("same");
  });
}
