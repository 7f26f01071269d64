// Keeps the page up to date: the server sends its `main` element whenever that has changed.

/** After so long without a message the console counts as lost. A stream that gave way to another is back sooner. */
const staleMs = 8_000

/** A page that was read longer ago shows its age. */
const oldMs = 10_000

const { live } = document.body.dataset
const main = document.querySelector('main')
const lost = document.querySelector('#lost')
const old = document.querySelector('#old')
const spoken = document.querySelector('#spoken')
let readAtMs = Date.now()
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
    events.onmessage = ({ data }) => {
      if (live === undefined) return // a static page, which only shows whether the console still runs
      const next = new DOMParser().parseFromString(data, 'text/html').querySelector('main')
      if (next.dataset.title !== undefined) document.title = `${next.dataset.title} – Verdict`
      // A screen reader reads out another fact, but not each new number in the same one.
      if (next.dataset.key !== main.dataset.key) spoken.textContent = next.dataset.title
      morph(main, next)
    }
    resetAlarm()
  }
  document.addEventListener('visibilitychange', open)
  open()
}

/** Makes one element like another, and leaves alone what is the same: what was typed, opened or selected stays. */
function morph(now, next) {
  if (now.matches('.order[open]')) return // a command must not change while it is being confirmed
  for (const { name } of [...now.attributes]) if (!next.hasAttribute(name) && name !== 'open') now.removeAttribute(name)
  for (const { name, value } of next.attributes) if (now.getAttribute(name) !== value) now.setAttribute(name, value)
  const children = [...next.childNodes]
  const ids = new Set(children.map(({ id }) => id))
  for (const gone of [...now.children]) if (gone.id && !ids.has(gone.id)) gone.remove()
  let at = now.firstChild
  for (const child of children) {
    const same = child.id ? [...now.children].find(({ id }) => id === child.id) : at
    if (same?.nodeName !== child.nodeName || same.id !== child.id) now.insertBefore(child, at)
    else {
      if (same === at) at = at.nextSibling
      else now.insertBefore(same, at)
      if (same.nodeType === Node.ELEMENT_NODE) morph(same, child)
      else if (same.data !== child.data) same.data = child.data
    }
  }
  while (at) {
    const rest = at.nextSibling
    at.remove()
    at = rest
  }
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
