export { OverlaySpace } from './replica/overlay-space.ts'
export { latestMembership } from './store/latest-membership.ts'
export { inspectLmdbStore } from './store/lmdb/store.ts'
export { initSimulatedStore, openSimulatedStore, succeedSimulatedStore } from './store/simulated-store.ts'
