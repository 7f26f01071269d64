// Keeps the page up to date: the server sends its live part whenever that has changed.

/** After so long without a message the page counts as old. A stream that gave way to another window is back before. */
const staleMs = 8_000

const live = document.querySelector('[data-live]')
const lost = document.querySelector('#lost')
const spoken = document.querySelector('#spoken')
follow()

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
    events = new EventSource(live?.dataset.live ? `live?${live.dataset.live}` : 'live')
    events.addEventListener('beat', () => {
      resetAlarm()
      lost.hidden = true
    })
    events.onmessage = ({ data }) => {
      if (live === null) return // a static page, which only shows whether the console still runs
      const next = new DOMParser().parseFromString(data, 'text/html').querySelector('[data-live]')
      if (next.dataset.title !== undefined) document.title = `${next.dataset.title} – Verdict`
      // A screen reader reads out another fact, but not each new number in the same one.
      if (next.dataset.key !== live.dataset.key) spoken.textContent = next.dataset.title
      morph(live, next)
    }
    resetAlarm()
  }
  document.addEventListener('visibilitychange', open)
  open()
}

/** Makes one element like another, and leaves alone what is the same: what was typed, opened or selected stays. */
function morph(now, next) {
  for (const { name } of [...now.attributes]) if (!next.hasAttribute(name) && name !== 'open') now.removeAttribute(name)
  for (const { name, value } of next.attributes) if (now.getAttribute(name) !== value) now.setAttribute(name, value)
  const children = [...next.childNodes]
  const ids = new Set(children.map(({ id }) => id))
  for (const old of [...now.children]) if (old.id && !ids.has(old.id)) old.remove()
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
