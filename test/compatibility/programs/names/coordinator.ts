export type {
  Coordinator,
  CoordinatorEvent,
  CoordinatorOptions,
  CoordinatorSettings,
  Manifest,
} from '@verdict/coordinator'
export {
  defaultSettings,
  groupIdOf,
  ManifestError,
  makeManifest,
  parseManifest,
  startCoordinator,
} from '@verdict/coordinator'
