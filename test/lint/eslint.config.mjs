import { fileURLToPath } from "node:url";
import js from "@eslint/js";
import globals from "globals";
import tseslint from "typescript-eslint";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

export default tseslint.config(
  {
    files: ["**/*.ts"],
    extends: [js.configs.recommended, ...tseslint.configs.recommended],
    languageOptions: {
      parserOptions: { project: process.env.MILLRACE_LINT_PROJECT ?? "tsconfig.json", tsconfigRootDir: ROOT },
    },
    rules: {
      // What users send may hold control characters: to look for them is meant.
      "no-control-regex": "off",
      // What a start does not need is loaded when it is: synchronously, and with its types.
      "@typescript-eslint/no-require-imports": "off",
      // An append that nobody awaits is lost data.
      "@typescript-eslint/no-floating-promises": "error",
      // A name with an underscore in front says that it is there for its place alone.
      "@typescript-eslint/no-unused-vars": [
        "error",
        { argsIgnorePattern: "^_", varsIgnorePattern: "^_", destructuredArrayIgnorePattern: "^_" },
      ],
    },
  },
  {
    files: ["engine/tools/ui/browser/*.ts"],
    languageOptions: { parserOptions: { project: "engine/tools/ui/browser/tsconfig.json" } },
  },
  { files: ["**/*.{js,mjs}"], extends: [js.configs.recommended], languageOptions: { globals: globals.node } },
);
