import { drawSvgFile } from '../../packages/cli/src/picture/svg.ts'
import { readTranscript } from '../../test/protocol/transcript-picture.ts'

/** Scenarios that pages show as an SVG. */
const drawn: Readonly<Record<string, string>> = { 'docs/pictures/leader-dies.svg': '08-leader-dies-after-votes' }

/** The SVG files, by their paths. */
export function drawPictures(): [path: string, svg: string][] {
  return Object.entries(drawn).map(([path, name]) => [path, drawSvgFile(readTranscript(name))])
}
