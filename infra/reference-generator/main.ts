import { writeFileSync } from 'node:fs'
import { writePages } from './pages.ts'

for (const [path, text] of writePages()) writeFileSync(new URL(`../../${path}`, import.meta.url), text)
