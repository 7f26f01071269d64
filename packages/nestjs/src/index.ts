export { getVerdictToken, InjectVerdict } from './inject.ts'
export { VerdictModule } from './module.ts'
export { OperationRequest } from './operation-request.ts'
export type {
  ParticipantProvider,
  VerdictModuleFactoryOptions,
  VerdictOptionsFactory,
  VerdictServiceOptions,
} from './options.ts'
export { UseTransaction, type UseTransactionOptions } from './use-transaction.ts'
