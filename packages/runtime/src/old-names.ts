// Names that earlier releases exported, and that stay importable for that reason only: internal helpers, and the old
// names of things that were renamed.

export {
  /** @deprecated Use `envOf`. */ envOf as settingsOf,
  /** @deprecated Use `envText`. */ envText as settingText,
} from './env-text.ts'
export { /** @deprecated Use `FairQueue`. */ FairQueue as Turns } from './fair-queue.ts'
export { /** @deprecated Use `FairQuota`. */ FairQuota as Shares } from './fair-quota.ts'
export {
  /** @deprecated */ BoundedMap,
  /** @deprecated */ backoffMs,
  /** @deprecated */ diskSpace,
  /** @deprecated */ inRootContext,
  /** @deprecated */ looksSecret,
  /** @deprecated */ matchesSubject,
  /** @deprecated */ whyUnread,
} from './internal.ts'
export { /** @deprecated Use `syncLmdbFile`. */ syncLmdbFile as settleLmdbFile } from './lmdb-files.ts'
export { /** @deprecated Use `noopBus`. */ noopBus as silentBus } from './noop-bus.ts'
export {
  /** @deprecated Use `defaultsFor`. */ defaultsFor as surroundingsOf,
  /** @deprecated Use `ProcessDefaults`. */ type ProcessDefaults as Surroundings,
  /** @deprecated Use `setProcessDefaults`. */ setProcessDefaults as surround,
} from './process-defaults.ts'
export { /** @deprecated Use `TimerQueue`. */ TimerQueue as Schedule } from './timer-queue.ts'
