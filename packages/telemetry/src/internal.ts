export { sdkInFolder } from './sdk-source.ts'
export { startTelemetryFrom } from './start-from.ts'
