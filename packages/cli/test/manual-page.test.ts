import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { manualPage, renderMarkdown } from '../src/console/manual-page.ts'

const root = join(import.meta.dirname, '../../..')

test.each(globSync('docs/operate/**/*.md', { cwd: root }))('the console shows every word of %s', async (path) => {
  const source = readFileSync(join(root, path), 'utf8').replace(/<!--.*?-->|```\w*|\]\([^)]+\)|^ *\d+\. /gms, ' ')
  const shown = (await manualPage(path))?.main.text.replace(/<[^>]*>|&#?\w+;/g, ' ')
  expect(shown?.match(/[a-z]+/gi)).toEqual(source.match(/[a-z]+/gi))
  expect(shown).not.toMatch(/```|\]\(|\| --- /)
})

test('a link of a runbook leads to a heading of another page', async () => {
  const page = 'docs/operate/backup-and-restore.md'
  const heading = 'restoring-the-coordinator-group'
  const runbook = await manualPage('docs/operate/runbooks/lost-group.md')
  expect(runbook?.main.text).toContain(`href="manual?page=${page}#${heading}"`)
  expect((await manualPage(page))?.main.text).toContain(`id="${heading}"`)
})

test.each(['README.md', 'docs/../README.md', 'docs/missing.md', ''])('"%s" is no page of the manual', async (path) => {
  expect(await manualPage(path)).toBeUndefined()
})

test.each([
  ['<b>text</b>', '&lt;b&gt;text&lt;/b&gt;'],
  ['[text](https://example.com/a.md)', 'text'],
  ['<https://example.com>', 'https://example.com'],
  ['![text](https://example.com/a.png)', 'text'],
  ['[out](../README.md) [in](#top)', 'out <a href="manual?page=docs/a.md#top">in</a>'],
])('a page has no HTML, picture or outside link from %s', async (source, shown) => {
  expect((await renderMarkdown(source, 'docs/a.md')).main.text).toContain(`<p>${shown}</p>`)
})
