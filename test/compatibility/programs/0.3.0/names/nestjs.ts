export type { VerdictModuleAsyncOptions, VerdictModuleOptions } from 'verdict/nestjs'
export { getVerdictToken, InjectVerdict, VerdictModule } from 'verdict/nestjs'
