export type {
  Coordinator,
  CoordinatorEvent,
  CoordinatorOptions,
  CoordinatorSettings,
  Manifest,
} from 'verdict/coordinator'
export {
  defaultSettings,
  groupIdOf,
  lastDecidedAtMs,
  ManifestError,
  makeManifest,
  parseManifest,
  restoreGroup,
  startCoordinator,
} from 'verdict/coordinator'
