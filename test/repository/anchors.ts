import type { Source } from './sources.ts'

/** The text of a page without its code blocks. */
export function withoutPrograms(text: string): string {
  return text.replaceAll(/^```[\s\S]*?^```/gm, '')
}

/** The anchors of a page: those that GitHub makes of its headings, and those that are written as HTML. */
export function anchorsOf({ text }: Source): ReadonlySet<string> {
  const prose = withoutPrograms(text)
  const ofHeadings = [...prose.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w\- ]/g, '')
      .replaceAll(' ', '-'),
  )
  return new Set([...ofHeadings, ...(prose.match(/(?<=<a id=")[\w-]+/g) ?? [])])
}
