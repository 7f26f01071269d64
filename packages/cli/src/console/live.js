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
/** The `main` element that the server has sent last, until it is shown. */
let latest
let shownLayout = layoutOf(main)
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

/** Shows the latest `main`, unless that would put another row under the mouse. */
function show() {
  if (latest === undefined) return
  const isOnRow = hasMouse && main.querySelector(`:is(${rows}, .also > summary, nav a):hover`) !== null
  paused.hidden = !isOnRow || layoutOf(latest) === shownLayout
  if (!paused.hidden) return
  shownLayout = layoutOf(latest)
  morph(main, latest)
  latest = undefined
}

function layoutOf(root) {
  return [root.dataset.key, ...Array.from(root.querySelectorAll(`${rows}, a, [id]`), identityOf)].join('\n')
}

/** Only nodes with the same identity are made alike, so a link, a button or a row never turns into another one. */
function identityOf(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeName
  const isRow = node.matches(rows)
  const target = (isRow ? node.querySelector('a') : node)?.getAttribute('href')
  return `${node.nodeName} ${node.id} ${target ?? (isRow ? node.firstChild.textContent : node.dataset.copy)}`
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
  for (const node of gone) drop(node)
  let at = now.firstChild
  for (const [same, child] of pairs) {
    while (same !== undefined && gone.includes(at)) at = at.nextSibling
    // An element that is moved loses the focus, so the others move around it.
    if (same === at || same?.contains(document.activeElement)) at = same.nextSibling
    else now.insertBefore(same ?? child, at)
    if (same?.nodeType === Node.ELEMENT_NODE) morph(same, child)
    else if (same !== undefined && same.data !== child.data) same.data = child.data
  }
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
  show()
})

document.documentElement.addEventListener('pointerleave', () => {
  hasMouse = false
  show()
})

document.addEventListener('click', ({ target }) => {
  const text = target.dataset?.copy
  if (text !== undefined) void copy(text, target)
})

async function copy(text, button) {
  await navigator.clipboard.writeText(text)
  button.textContent = 'Copied'
  setTimeout(() => (button.textContent = 'Copy'), 1_500)
}
