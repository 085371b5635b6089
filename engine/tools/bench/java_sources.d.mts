/** By their path below the root of the packages. */
export const JAVA_SOURCES: Readonly<Record<string, string>>;
