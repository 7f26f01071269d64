// A function may execute its literals, so one that begins with SET may change a setting. But it may also be a message,
// or the rest of an UPDATE.

/** A SET or RESET that begins a statement or a literal. */
const candidate = /\b(?:re)?set\b(?<=(?:^|[;'($]"?|\*\/|\b(?:begin|then|else|loop))(?:\s|--.*\n)*(?:re)?set)/gi

/** A literal that begins an UPDATE, up to its SET in a literal that is joined to it. */
const joinedUpdate =
  /((?:['$]\s{0,80}update\s|\bdo\s{1,80}update\b)(?:(?!\bset\b).){0,400}?(?:\|\||,)\s{0,80}e?'\s{0,80})set\b/gis

/** Follows SET only in an UPDATE, because the command takes neither a list of columns nor a parameter. */
const columnAssignment = /^\s*(?:\(|[\w."%]+\s*=\s*\$\d)/

/** Follows a word that is a whole literal or a part of a name, as in `'reset'` or `'set-up'`. */
const endOfWord = /^(?:'(?!\s*\|\|)|[.:,!?=]|-(?!-))/

/** A whole name without a dot. It cannot be that of a custom setting. */
const plainName = /^\s+"?(\w+)"?(?:[\s=;,]|'(?!\s*\|\|)|$)/

/** The special forms of SET and RESET, and the settings that `pg_settings` does not list. */
const keyword = /^(?:all|constraints|local|names|role|schema|seed|session|session_authorization|time|transaction|xml)$/

/** Enough for the name of a setting, and for what follows it. */
const lookAhead = 200

/**
 * Returns the source of a function without the words SET and RESET that change no setting. Undefined if the function
 * changes none at all.
 * @param serverSettings the names of the server's own settings, at least those that the source has
 */
export function withRealSettings(source: string, serverSettings: readonly string[]): string | undefined {
  let hasSetting = /\bset_config\b/i.test(source)
  const text = source.replace(joinedUpdate, '$1columns')
  const real = text.replace(candidate, (word, at: number) => {
    const rest = text.slice(at + word.length, at + word.length + lookAhead)
    if (!continuesCommand(rest, serverSettings)) return 'word'
    hasSetting = true
    return word
  })
  return hasSetting ? real : undefined
}

/** Whether the text after SET or RESET can name a setting. A name that is computed can. */
function continuesCommand(rest: string, serverSettings: readonly string[]): boolean {
  if (columnAssignment.test(rest) || endOfWord.test(rest)) return false
  const name = plainName.exec(rest)?.[1]?.toLowerCase()
  return name === undefined || keyword.test(name) || serverSettings.includes(name)
}
