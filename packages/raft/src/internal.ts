export { decodeMessage } from './core/leader/codec.ts'
export { OverlaySpace } from './replica/overlay-space.ts'
export { latestMembership } from './store/latest-membership.ts'
export { initSimulatedStore, openSimulatedStore, succeedSimulatedStore } from './store/simulated-store.ts'
