/** For scripts: the types of what the command line prints with `--json` (docs/reference/cli.md#json-output). */
export * from '@verdict/cli'
