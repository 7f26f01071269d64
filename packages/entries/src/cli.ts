/** For scripts: the types of what the command line prints with `--json` (docs/reference/json-output.md). */
export * from '@verdict/cli'
