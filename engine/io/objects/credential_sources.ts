/** Credential sources. Each AWS SDK package is loaded when its source is first used. */
import { readFile } from "node:fs/promises";
import { parseProperties } from "../../core/config/properties.ts";
import type { Bucket, Credentials } from "../../core/config/remote_settings.ts";
import { UsageError } from "../../core/model/errors.ts";
import { awsProvider } from "./aws_providers.ts";
import { checkedCredentials, variable } from "./s3_values.ts";
import type { Environment } from "./s3_values.ts";

export interface IssuedCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | null | undefined;
  readonly expiration?: Date | undefined;
}

/** Fetches credentials on every call, without caching. */
export type CredentialSource = () => Promise<IssuedCredentials>;

/** How the SDK's own clients, such as that of STS, reach Amazon. */
export interface SdkSettings {
  readonly region: string;
  readonly ca: string[] | null;
}

const SET_KEYS = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
const STS_LIMITS = { connectionTimeout: 5_000, requestTimeout: 10_000, throwOnRequestTimeout: true };
const METADATA_LIMITS = { timeout: 2_000, maxRetries: 1 };
/** The SDK has no error code for a profile without credentials. */
const EMPTY_PROFILE = "Could not resolve credentials using profile: [default]";

/**
 * Selects a source in the order of the Java SDK, which the plugin uses. A configured source that fails is an error,
 * because falling back would change the identity. Performs no I/O. Throws UsageError.
 */
export function credentialSource(bucket: Bucket, env: Environment, sdk: SdkSettings): CredentialSource {
  const { credentials, credentialsFile, credentialsProvider } = bucket;
  if (credentials !== null) return fixed(credentials);
  if (credentialsFile !== null) return named(credentialsFile, () => fromFile(credentialsFile));
  const sources = {
    webIdentity: named("web identity", () => fromWebIdentity(env, sdk)),
    profile: named("profile", () => fromProfile(env, sdk)),
    container: named("container role", () => fromContainer(env)),
    instance: named("instance role", () => fromInstance(env)),
  };
  const has = (...names: string[]): boolean => names.some((name) => variable(env, name) !== undefined);
  if (credentialsProvider === "environment") return fixed(keysIn(env));
  if (credentialsProvider !== null) return sources[credentialsProvider];
  if (has("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")) return fixed(keysIn(env));
  if (has("AWS_WEB_IDENTITY_TOKEN_FILE")) return sources.webIdentity;
  if (has("AWS_PROFILE")) return sources.profile;
  const role = has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI")
    ? sources.container
    : named(`${SET_KEYS}, or use a profile or a role; instance role`, () => fromInstance(env));
  return defaultProfileOr(sources.profile, role);
}

function defaultProfileOr(profile: CredentialSource, role: CredentialSource): CredentialSource {
  let hadProfile = false; // its file is empty for a moment while it is rewritten
  return async () => {
    try {
      const issued = await profile();
      hadProfile = true;
      return issued;
    } catch (error) {
      if (hadProfile || !(error as Error).message.includes(EMPTY_PROFILE)) throw error;
      return role();
    }
  };
}

function named(name: string, source: CredentialSource): CredentialSource {
  return async () => {
    try {
      return await source();
    } catch (error) {
      const [line = ""] = String((error as Error).message).split("\n");
      // A parser's message quotes its input.
      const why = line.includes("JSON") ? "the response is not valid JSON" : line;
      throw new Error(`${name}: ${why}`, { cause: error });
    }
  };
}

function fixed(credentials: Credentials): CredentialSource {
  const valid = checkedCredentials(credentials);
  return () => Promise.resolve(valid);
}

function keysIn(env: Environment): Credentials {
  const accessKeyId = variable(env, "AWS_ACCESS_KEY_ID");
  const secretAccessKey = variable(env, "AWS_SECRET_ACCESS_KEY");
  if (!accessKeyId || !secretAccessKey) throw new UsageError(`S3 needs credentials: ${SET_KEYS}`);
  return { accessKeyId, secretAccessKey, sessionToken: variable(env, "AWS_SESSION_TOKEN") ?? null };
}

async function fromFile(path: string): Promise<IssuedCredentials> {
  const file = parseProperties((await readFile(path, "utf8")).trimStart());
  const value = (name: string): string | undefined => file.get(`rsm.config.storage.${name}`) ?? file.get(name);
  const accessKeyId = value("aws.access.key.id");
  const secretAccessKey = value("aws.secret.access.key");
  if (!accessKeyId || !secretAccessKey) throw new Error("it needs aws.access.key.id and aws.secret.access.key");
  return { accessKeyId, secretAccessKey, sessionToken: value("aws.session.token") };
}

function requestHandler({ ca }: SdkSettings): Record<string, unknown> {
  return { ...STS_LIMITS, ...(ca !== null && { httpsAgent: { ca } }) };
}

async function fromWebIdentity(env: Environment, sdk: SdkSettings): Promise<IssuedCredentials> {
  const path = variable(env, "AWS_WEB_IDENTITY_TOKEN_FILE");
  const roleArn = variable(env, "AWS_ROLE_ARN");
  if (!path || !roleArn) throw new Error("set AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN");
  const { fromWebToken } = awsProvider("@aws-sdk/credential-provider-web-identity");
  return fromWebToken({
    roleArn,
    roleSessionName: variable(env, "AWS_ROLE_SESSION_NAME") ?? "millrace",
    webIdentityToken: (await readFile(path, "utf8")).trim(),
    clientConfig: { region: sdk.region, requestHandler: requestHandler(sdk) },
  })();
}

function fromProfile(env: Environment, sdk: SdkSettings): Promise<IssuedCredentials> {
  const { fromIni } = awsProvider("@aws-sdk/credential-provider-ini");
  const filepath = variable(env, "AWS_SHARED_CREDENTIALS_FILE");
  const configFilepath = variable(env, "AWS_CONFIG_FILE");
  return fromIni({
    profile: variable(env, "AWS_PROFILE") ?? "default",
    ...(filepath !== undefined && { filepath }),
    ...(configFilepath !== undefined && { configFilepath }),
    ignoreCache: true,
    clientConfig: { requestHandler: requestHandler(sdk) },
    parentClientConfig: { region: sdk.region }, // in `clientConfig` it would override a profile's `sso_region`
  })();
}

async function fromContainer(env: Environment): Promise<IssuedCredentials> {
  const { fromHttp } = awsProvider("@aws-sdk/credential-provider-http");
  const setting = (name: string): string => variable(env, `AWS_CONTAINER_${name}`) ?? "";
  const path = setting("AUTHORIZATION_TOKEN_FILE");
  const token = path === "" ? setting("AUTHORIZATION_TOKEN") : (await readFile(path, "utf8")).trim();
  return fromHttp({
    ...METADATA_LIMITS,
    awsContainerCredentialsRelativeUri: setting("CREDENTIALS_RELATIVE_URI"),
    awsContainerCredentialsFullUri: setting("CREDENTIALS_FULL_URI"),
    awsContainerAuthorizationToken: token,
    awsContainerAuthorizationTokenFile: "", // the SDK would keep its line feed
  })();
}

function fromInstance(env: Environment): Promise<IssuedCredentials> {
  // The SDK takes the service's address from the process, so the process can forbid the lookup too.
  for (const each of [env, process.env]) {
    const disabled = variable(each, "AWS_EC2_METADATA_DISABLED") ?? "false";
    if (disabled.toLowerCase() !== "false") throw new Error("AWS_EC2_METADATA_DISABLED is set");
  }
  const { fromInstanceMetadataSource } = awsProvider("@smithy/credential-provider-imds");
  return fromInstanceMetadataSource(METADATA_LIMITS)();
}
