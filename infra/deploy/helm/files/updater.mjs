// Replaces the outdated pods of the StatefulSet without taking the group's majority away. The rolling update of
// Kubernetes cannot do that: with the policy `Parallel`, it deletes the last pod even while another pod is down, and it
// ignores the disruption budget.
//
// The chart passes this file to `node --eval`, so it works with the image of any release. The argument is `update` or
// `prepare`.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

/** The time between two looks at the pods during an update, and when there is nothing to update. */
const busyPauseMs = 1000
const idlePauseMs = 5000
const requestTimeoutMs = 10_000

const nameOf = (pod) => pod.metadata.name

const isReady = ({ metadata, status }) =>
  !metadata.deletionTimestamp &&
  (status.conditions ?? []).some((each) => each.type === 'Ready' && each.status === 'True')

const isRunning = ({ status }) => (status.containerStatuses ?? []).some(({ state }) => state.running)

const hasJustExited = ({ status }) => (status.containerStatuses ?? []).some(({ state }) => state.terminated)

/** Whether a pod has a container that does not run. One that waits for a node has none. */
const isFailing = (pod) => (pod.status.containerStatuses ?? []).length > 0 && !isRunning(pod)

/**
 * Chooses the next step of an update: `delete` or `evict` a pod, `wait`, or `done`.
 * @param pods - The pods that exist, in the order of their numbers.
 * @param size - The number of pods that should exist.
 * @param revision - The revision that all pods should have.
 */
export function nextStep(pods, size, revision) {
  const outdated = pods.filter(
    ({ metadata }) => metadata.labels['controller-revision-hash'] !== revision && !metadata.deletionTimestamp,
  )
  const readyCount = pods.filter(isReady).length

  // Unready pods come first, because the update may repair them. One that runs may still vote, so the others must be a
  // majority without it.
  const broken = outdated.findLast(
    (pod) => !isReady(pod) && !hasJustExited(pod) && (readyCount > size / 2 || !isRunning(pod)),
  )
  // A container that has just exited may restart well. And while a new pod fails, the update may be bad, so an old pod
  // keeps its chance to come back.
  const isSuspect = pods.some((pod) => !outdated.includes(pod) && !pod.metadata.deletionTimestamp && isFailing(pod))
  if (broken && !isSuspect)
    return { action: 'delete', pod: broken, message: `Replacing ${nameOf(broken)}, which is not ready.` }

  if (readyCount < size) {
    const unready = pods.filter((pod) => !isReady(pod)).map(nameOf)
    const reason = unready.length > 0 ? `Not ready: ${unready.join(', ')}.` : 'A pod is missing.'
    return {
      action: 'wait',
      message: `Waiting for all pods. ${reason} Outdated: ${outdated.map(nameOf).join(', ') || 'none'}.`,
    }
  }

  const pod = outdated.at(-1)
  if (pod) return { action: 'evict', pod, message: `Replacing ${nameOf(pod)}.` }
  return { action: 'done', message: 'All pods are up to date and ready.' }
}

function setting(name) {
  const value = process.env[name]
  if (!value) throw new Error(`The variable ${name} is not set.`)
  return value
}

/** Calls the API server. Returns undefined if the object does not exist. */
async function request(method, path, body) {
  const host = setting('KUBERNETES_SERVICE_HOST')
  const origin = `https://${host.includes(':') ? `[${host}]` : host}:${setting('KUBERNETES_SERVICE_PORT')}`
  const token = readFileSync(setting('TOKEN_FILE'), 'utf8').trim() // Kubernetes renews the file
  const response = await fetch(origin + path, {
    method,
    headers: {
      authorization: `Bearer ${token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    },
    ...(body && { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(requestTimeoutMs),
  })
  if (response.ok) return response.json()
  const text = await response.text()
  if (response.status === 404) return undefined
  throw new Error(`${method} ${path} returned ${response.status}: ${text.trim()}`)
}

const setPath = () => `/apis/apps/v1/namespaces/${setting('NAMESPACE')}/statefulsets/${setting('RELEASE')}`
const podPath = (name) => `/api/v1/namespaces/${setting('NAMESPACE')}/pods/${name}`

async function readNextStep() {
  const set = await request('GET', setPath())
  // An updater works only on its own version of the release. An image that cannot start therefore replaces no server.
  if (set?.metadata.annotations?.['verdict/checksum'] !== setting('CHECKSUM'))
    return { action: 'wait', message: 'The StatefulSet belongs to another version of the release.' }
  if (set.status.observedGeneration !== set.metadata.generation)
    return { action: 'wait', message: 'Waiting for Kubernetes to read the StatefulSet.' }
  const names = Array.from({ length: set.spec.replicas }, (_, index) => `${set.metadata.name}-${index}`)
  const pods = await Promise.all(names.map((name) => request('GET', podPath(name))))
  return nextStep(pods.filter(Boolean), names.length, set.status.updateRevision)
}

async function perform({ action, pod }) {
  if (action === 'delete') {
    // The precondition fails if the pod has become ready in the meantime.
    const { uid, resourceVersion } = pod.metadata
    await request('DELETE', podPath(nameOf(pod)), { preconditions: { uid, resourceVersion } })
  } else if (action === 'evict') {
    // Unlike a deletion, an eviction respects the disruption budget, so it cannot coincide with the drain of a node.
    await request('POST', `${podPath(nameOf(pod))}/eviction`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name: nameOf(pod) },
      deleteOptions: { preconditions: { uid: pod.metadata.uid } },
    })
  }
}

async function takeStep() {
  try {
    const step = await readNextStep()
    await perform(step)
    return step
  } catch (error) {
    return { action: 'wait', message: `Retrying after an error: ${error.message} ${error.cause?.message ?? ''}` }
  }
}

/**
 * Runs until the pod is stopped. The readiness probe looks for the file `done`, so that `helm upgrade --wait` waits for
 * the whole update.
 */
async function update() {
  const doneFile = join(setting('STATE_FOLDER'), 'done')
  let lastMessage
  for (;;) {
    const { action, message } = await takeStep()
    if (action === 'done') writeFileSync(doneFile, '')
    else rmSync(doneFile, { force: true })
    if (message !== lastMessage) console.log(message)
    lastMessage = message
    await sleep(action === 'done' ? idlePauseMs : busyPauseMs)
  }
}

/** Removes the default settings of the rolling update, which restarts no pod. See templates/prepare.yaml. */
async function prepare() {
  await request('PATCH', setPath(), { spec: { updateStrategy: { rollingUpdate: null } } })
}

const command = { update, prepare }[process.argv[1]]
if (command) {
  process.on('SIGTERM', () => process.exit(1)) // the first process of a container has no default handler
  await command()
}
