export type {
  ParticipantProvider,
  VerdictModuleAsyncOptions,
  VerdictModuleFactoryOptions,
  VerdictModuleOptions,
  VerdictOptionsFactory,
} from 'verdict/nestjs'
export { getVerdictToken, InjectVerdict, OperationRequest, VerdictModule } from 'verdict/nestjs'
