import { testApplication } from '../harness/test-application.ts'

await testApplication(import.meta.dirname, { database: 'postgres', role: 'called' })
