// Keeps the page up to date: the server sends its `main` element and the state of the group whenever they change.

/** After so long without a message the console counts as lost. A stream that gave way to another is back sooner. */
const staleMs = 8_000

/** A page that was read longer ago shows its age. */
const oldMs = 10_000

const rows = 'tbody tr, li'

const { live } = document.body.dataset
const main = document.querySelector('main')
const lost = document.querySelector('#lost')
const old = document.querySelector('#old')
const spoken = document.querySelector('#spoken')
const paused = document.querySelector('#paused')
let readAtMs = Date.now()
let hasMouse = false
/** The `main` element that the server has sent last. */
let latest
/** The parent of the row that was under the mouse at the last update. */
let heldList
follow()
setInterval(showAge, 1_000)

function showAge() {
  if (old === null) return
  const ageMs = Date.now() - readAtMs
  old.hidden = ageMs < oldMs
  old.firstElementChild.textContent =
    ageMs < 120_000 ? `${Math.round(ageMs / 1_000)} s` : `${Math.round(ageMs / 60_000)} min`
}

/** Only while the page is seen: a browser has six connections for a host, and a stream keeps one. */
function follow() {
  let events
  let alarm
  const resetAlarm = () => {
    clearTimeout(alarm)
    alarm = setTimeout(() => (lost.hidden = false), staleMs)
  }
  const open = () => {
    events?.close()
    clearTimeout(alarm)
    if (document.hidden) return
    showAge()
    events = new EventSource(`live?${live ?? ''}`)
    events.addEventListener('read', () => {
      if (live !== undefined) readAtMs = Date.now()
      showAge()
    })
    events.addEventListener('beat', () => {
      resetAlarm()
      lost.hidden = true
    })
    events.addEventListener('state', ({ data }) => morph(document.querySelector('#state'), parse(data)))
    events.onmessage = ({ data }) => {
      if (live === undefined) return // a static page, which only shows whether the console still runs
      const next = parse(data)
      if (next.dataset.title !== undefined) document.title = `${next.dataset.title} – Verdict`
      // A screen reader reads out another fact, but not each new number in the same one.
      if (next.dataset.key !== (latest ?? main).dataset.key) spoken.textContent = next.dataset.title
      latest = next
      show()
    }
    resetAlarm()
  }
  document.addEventListener('visibilitychange', open)
  open()
}

function parse(html) {
  return new DOMParser().parseFromString(html, 'text/html').body.firstElementChild
}

/** The row under the mouse, which must not turn into another one just before a click. */
function hoveredRow() {
  const hovered = hasMouse ? main.querySelector(`:is(${rows}, .also > summary, nav a):hover`) : null
  return hovered?.closest('.also') ?? hovered
}

/** Shows the latest `main`. The rows around the mouse get their new facts, but keep their order and their place. */
function show() {
  if (latest === undefined) return
  const hovered = hoveredRow()
  const hoveredTop = hovered?.getBoundingClientRect().top
  const focused = document.activeElement?.closest(`${rows}, .also > summary`)
  const keepsFocus = focused && isInView(focused)
  heldList = hovered?.parentElement
  paused.hidden = true
  morph(main, latest.cloneNode(true))
  if (hovered?.isConnected) return keepAt(hovered, hoveredTop)
  addRoom(0, 0)
  if (keepsFocus) focused.scrollIntoView({ block: 'nearest' })
}

function isInView(element) {
  const { top, bottom } = element.getBoundingClientRect()
  return bottom > 0 && top < innerHeight
}

/** Scrolls a row back to its place on the screen. The page gets the room that it lacks for that. */
function keepAt(row, top) {
  addRoom(0, 0)
  const wanted = scrollY + row.getBoundingClientRect().top - top
  addRoom(Math.max(0, -wanted), Math.max(0, wanted + innerHeight - document.body.offsetHeight))
  scrollTo(scrollX, wanted)
}

function addRoom(above, below) {
  document.body.style.setProperty('--room-above', `${above}px`)
  document.body.style.setProperty('--room-below', `${below}px`)
}

/** Only nodes with the same identity are made alike, so a link, a button or a row never turns into another one. */
function identityOf(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeName
  const isRow = node.matches(rows)
  const target = (isRow ? node.querySelector('a') : node)?.getAttribute('href')
  const name = node.id || node.getAttribute('aria-labelledby') || node.classList[0]
  return `${node.nodeName} ${name} ${target ?? (isRow ? node.firstChild.textContent : node.dataset.copy)}`
}

/** Makes one element like another, and leaves alone what is the same: what was typed, opened or selected stays. */
function morph(now, next) {
  delete now.dataset.gone
  if (isFilledIn(now)) return // a command must not change while it is being confirmed
  for (const { name } of [...now.attributes]) if (!next.hasAttribute(name) && name !== 'open') now.removeAttribute(name)
  for (const { name, value } of next.attributes) if (now.getAttribute(name) !== value) now.setAttribute(name, value)
  const unused = Map.groupBy(now.childNodes, identityOf)
  const pairs = Array.from(next.childNodes, (child) => [unused.get(identityOf(child))?.shift(), child])
  const gone = [...unused.values()].flat()
  if (now === heldList) return morphInPlace(now, pairs, gone)
  for (const node of gone) drop(node)
  let at = now.firstChild
  for (const [same, child] of pairs) {
    while (same !== undefined && gone.includes(at)) at = at.nextSibling
    // An element that is moved loses the focus, so the others move around it.
    if (same === at || same?.contains(document.activeElement)) at = same.nextSibling
    else now.insertBefore(same ?? child, at)
    update(same, child)
  }
}

/** Updates the rows of a list, but adds, removes and moves none. */
function morphInPlace(list, pairs, gone) {
  paused.hidden = gone.length === 0 && pairs.every(([same], at) => same === list.childNodes[at])
  for (const node of gone) node.setAttribute?.('data-gone', '')
  for (const [same, child] of pairs) update(same, child)
}

function update(node, next) {
  if (node?.nodeType === Node.ELEMENT_NODE) morph(node, next)
  else if (node !== undefined && node.data !== next.data) node.data = next.data
}

function isFilledIn(element) {
  return element.matches('.order') && (element.open || [...element.querySelectorAll('input')].some(isChanged))
}

function isChanged({ value, defaultValue, type, checked }) {
  return type === 'checkbox' ? checked : value !== defaultValue
}

/** Removes a node. A form that is being filled in and the row with the focus stay, and are marked as out of date. */
function drop(node) {
  const kept = [...[...main.querySelectorAll('.order')].filter(isFilledIn), document.activeElement?.closest(rows)]
  if (kept.includes(node)) node.dataset.gone = ''
  else if (kept.some((each) => node.contains(each ?? null))) for (const child of [...node.childNodes]) drop(child)
  else node.remove()
}

document.addEventListener('pointermove', ({ pointerType }) => {
  hasMouse = pointerType !== 'touch' // after a touch, `:hover` matches until the next one
  if (hoveredRow()?.parentElement !== heldList) show()
})

document.documentElement.addEventListener('pointerleave', releaseRows)

// A command may act on the rows of the page, so none may be held back.
document.addEventListener('focusin', ({ target }) => target.closest('.order') && releaseRows())

function releaseRows() {
  hasMouse = false
  show()
}

document.addEventListener('click', ({ target }) => {
  const text = target.dataset?.copy
  if (text !== undefined) void copy(text, target)
})

async function copy(text, button) {
  await navigator.clipboard.writeText(text)
  button.textContent = 'Copied'
  setTimeout(() => (button.textContent = 'Copy'), 1_500)
}
