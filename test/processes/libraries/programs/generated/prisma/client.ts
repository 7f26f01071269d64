// What `prisma generate` (7.10.1) makes of the schema that is quoted here, without most of its types.
import * as runtime from '@prisma/client/runtime/client'

const config: runtime.GetPrismaClientConfig = {
  previewFeatures: [],
  clientVersion: '7.10.1',
  engineVersion: 'd1b3f377ca835d73fd50954a5e22128b9ebdd6b8',
  activeProvider: 'postgresql',
  inlineSchema:
    'generator client {\n  provider = "prisma-client"\n  output   = "./client"\n}\n\ndatasource db {\n  provider = "postgresql"\n}\n\nmodel account {\n  id    String @id\n  cents Int\n  entry entry?\n}\n\nmodel entry {\n  account String   @id\n  owner   account  @relation(fields: [account], references: [id])\n  at      DateTime @db.Timestamptz\n  size    BigInt\n  note    Json?\n  tags    String[]\n}\n',
  runtimeDataModel: {
    models: {},
    enums: {},
    types: {},
  },
  parameterizationSchema: {
    strings: [],
    graph: '',
  },
}

config.runtimeDataModel = JSON.parse(
  '{"models":{"account":{"fields":[{"name":"id","kind":"scalar","type":"String"},{"name":"cents","kind":"scalar","type":"Int"},{"name":"entry","kind":"object","type":"entry","relationName":"accountToentry"}],"dbName":null,"schema":null},"entry":{"fields":[{"name":"account","kind":"scalar","type":"String"},{"name":"owner","kind":"object","type":"account","relationName":"accountToentry"},{"name":"at","kind":"scalar","type":"DateTime"},{"name":"size","kind":"scalar","type":"BigInt"},{"name":"note","kind":"scalar","type":"Json"},{"name":"tags","kind":"scalar","type":"String"}],"dbName":null,"schema":null}},"enums":{},"types":{}}',
)
config.parameterizationSchema = {
  strings: JSON.parse(
    '["where","owner","entry","account.findUnique","account.findUniqueOrThrow","orderBy","cursor","account.findFirst","account.findFirstOrThrow","account.findMany","data","account.createOne","account.createMany","account.createManyAndReturn","account.updateOne","account.updateMany","account.updateManyAndReturn","create","update","account.upsertOne","account.deleteOne","account.deleteMany","having","_count","_avg","_sum","_min","_max","account.groupBy","account.aggregate","entry.findUnique","entry.findUniqueOrThrow","entry.findFirst","entry.findFirstOrThrow","entry.findMany","entry.createOne","entry.createMany","entry.createManyAndReturn","entry.updateOne","entry.updateMany","entry.updateManyAndReturn","entry.upsertOne","entry.deleteOne","entry.deleteMany","entry.groupBy","entry.aggregate","AND","OR","NOT","account","at","size","note","tags","equals","has","hasEvery","hasSome","string_contains","string_starts_with","string_ends_with","array_starts_with","array_ends_with","array_contains","lt","lte","gt","gte","not","in","notIn","contains","startsWith","endsWith","id","cents","is","isNot","connectOrCreate","upsert","disconnect","delete","connect","set","increment","decrement","multiply","divide","push"]',
  ),
  graph:
    'cBUgBgIAAE8AIC4AAEwAMC8AAAYAEDAAAEwAMEoBAAAAAUsCAE4AIQEAAAABACAJAQAASAAgLgAARAAwLwAAAwAQMAAARAAwMQEATQAhMkAARQAhMwQARgAhNAAARwAgNQAAOQAgAQAAAAMAIAEAAAABACAGAgAATwAgLgAATAAwLwAABgAQMAAATAAwSgEATQAhSwIATgAhAQIAAGsAIAMAAAAGACAFAAAHADAGAAABACADAAAABgAgBQAABwAwBgAAAQAgAwAAAAYAIAUAAAcAMAYAAAEAIAMCAABqACBKAQAAAAFLAgAAAAEBCgAACwAgAkoBAAAAAUsCAAAAAQEKAAANADABCgAADQAwAwIAAGQAIEoBAFkAIUsCAGMAIQIAAAABACAKAAAQACACSgEAWQAhSwIAYwAhAgAAAAYAIAoAABIAIAIAAAAGACAKAAASACADAAAAAQAgEQAACwAgEgAAEAAgAQAAAAEAIAEAAAAGACAFFwAAXgAgGAAAXwAgGQAAYgAgGgAAYQAgGwAAYAAgBS4AAEkAMC8AABkAEDAAAEkAMEoBADUAIUsCAEoAIQMAAAAGACAFAAAYADAWAAAZACADAAAABgAgBQAABwAwBgAAAQAgCQEAAEgAIC4AAEQAMC8AAAMAEDAAAEQAMDEBAAAAATJAAEUAITMEAEYAITQAAEcAIDUAADkAIAEAAAAcACABAAAAHAAgAgEAAF0AIDQAAFAAIAMAAAADACAFAAAfADAGAAAcACADAAAAAwAgBQAAHwAwBgAAHAAgAwAAAAMAIAUAAB8AMAYAABwAIAYBAABcACAxAQAAAAEyQAAAAAEzBAAAAAE0gAAAAAE1AABbACABCgAAIwAgBTEBAAAAATJAAAAAATMEAAAAATSAAAAAATUAAFsAIAEKAAAlADABCgAAJQAwBgEAAFoAIDEBAFkAITJAAFYAITMEAFcAITSAAAAAATUAAFgAIAIAAAAcACAKAAAoACAFMQEAWQAhMkAAVgAhMwQAVwAhNIAAAAABNQAAWAAgAgAAAAMAIAoAACoAIAIAAAADACAKAAAqACADAAAAHAAgEQAAIwAgEgAAKAAgAQAAABwAIAEAAAADACAGFwAAUQAgGAAAUgAgGQAAVQAgGgAAVAAgGwAAUwAgNAAAUAAgCC4AADQAMC8AADEAEDAAADQAMDEBADUAITJAADYAITMEADcAITQAADgAIDUAADkAIAMAAAADACAFAAAwADAWAAAxACADAAAAAwAgBQAAHwAwBgAAHAAgCC4AADQAMC8AADEAEDAAADQAMDEBADUAITJAADYAITMEADcAITQAADgAIDUAADkAIA4XAAA9ACAaAABDACAbAABDACA2AQAAAAFAAQAAAAFBAQAAAAFCAQAAAAFDAQAAAAFEAQBCACFFAQAAAARGAQAAAARHAQAAAAFIAQAAAAFJAQAAAAELFwAAPQAgGgAAQQAgGwAAQQAgNkAAAAABQEAAAAABQUAAAAABQkAAAAABQ0AAAAABREAAQAAhRUAAAAAERkAAAAAEDRcAAD0AIBgAAD4AIBkAAD8AIBoAAD8AIBsAAD8AIDYEAAAAAUAEAAAAAUEEAAAAAUIEAAAAAUMEAAAAAUQEADwAIUUEAAAABEYEAAAABA8XAAA6ACAaAAA7ACAbAAA7ACA2gAAAAAE6AQAAAAE7AQAAAAE8AQAAAAE9gAAAAAE-gAAAAAE_gAAAAAFAgAAAAAFBgAAAAAFCgAAAAAFDgAAAAAFEgAAAAAEENgEAAAAFNwEAAAABOAEAAAAEOQEAAAAECDYCAAAAAUACAAAAAUECAAAAAUICAAAAAUMCAAAAAUQCADoAIUUCAAAABUYCAAAABQw2gAAAAAE6AQAAAAE7AQAAAAE8AQAAAAE9gAAAAAE-gAAAAAE_gAAAAAFAgAAAAAFBgAAAAAFCgAAAAAFDgAAAAAFEgAAAAAENFwAAPQAgGAAAPgAgGQAAPwAgGgAAPwAgGwAAPwAgNgQAAAABQAQAAAABQQQAAAABQgQAAAABQwQAAAABRAQAPAAhRQQAAAAERgQAAAAECDYCAAAAAUACAAAAAUECAAAAAUICAAAAAUMCAAAAAUQCAD0AIUUCAAAABEYCAAAABAg2CAAAAAFACAAAAAFBCAAAAAFCCAAAAAFDCAAAAAFECAA-ACFFCAAAAARGCAAAAAQINgQAAAABQAQAAAABQQQAAAABQgQAAAABQwQAAAABRAQAPwAhRQQAAAAERgQAAAAECxcAAD0AIBoAAEEAIBsAAEEAIDZAAAAAAUBAAAAAAUFAAAAAAUJAAAAAAUNAAAAAAURAAEAAIUVAAAAABEZAAAAABAg2QAAAAAFAQAAAAAFBQAAAAAFCQAAAAAFDQAAAAAFEQABBACFFQAAAAARGQAAAAAQOFwAAPQAgGgAAQwAgGwAAQwAgNgEAAAABQAEAAAABQQEAAAABQgEAAAABQwEAAAABRAEAQgAhRQEAAAAERgEAAAAERwEAAAABSAEAAAABSQEAAAABCzYBAAAAAUABAAAAAUEBAAAAAUIBAAAAAUMBAAAAAUQBAEMAIUUBAAAABEYBAAAABEcBAAAAAUgBAAAAAUkBAAAAAQkBAABIACAuAABEADAvAAADABAwAABEADAxAQBNACEyQABFACEzBABGACE0AABHACA1AAA5ACAINkAAAAABQEAAAAABQUAAAAABQkAAAAABQ0AAAAABREAAQQAhRUAAAAAERkAAAAAECDYEAAAAAUAEAAAAAUEEAAAAAUIEAAAAAUMEAAAAAUQEAD8AIUUEAAAABEYEAAAABAw2gAAAAAE6AQAAAAE7AQAAAAE8AQAAAAE9gAAAAAE-gAAAAAE_gAAAAAFAgAAAAAFBgAAAAAFCgAAAAAFDgAAAAAFEgAAAAAEIAgAATwAgLgAATAAwLwAABgAQMAAATAAwSgEATQAhSwIATgAhTAAABgAgTQAABgAgBS4AAEkAMC8AABkAEDAAAEkAMEoBADUAIUsCAEoAIQ0XAAA9ACAYAAA-ACAZAAA9ACAaAAA9ACAbAAA9ACA2AgAAAAFAAgAAAAFBAgAAAAFCAgAAAAFDAgAAAAFEAgBLACFFAgAAAARGAgAAAAQNFwAAPQAgGAAAPgAgGQAAPQAgGgAAPQAgGwAAPQAgNgIAAAABQAIAAAABQQIAAAABQgIAAAABQwIAAAABRAIASwAhRQIAAAAERgIAAAAEBgIAAE8AIC4AAEwAMC8AAAYAEDAAAEwAMEoBAE0AIUsCAE4AIQs2AQAAAAFAAQAAAAFBAQAAAAFCAQAAAAFDAQAAAAFEAQBDACFFAQAAAARGAQAAAARHAQAAAAFIAQAAAAFJAQAAAAEINgIAAAABQAIAAAABQQIAAAABQgIAAAABQwIAAAABRAIAPQAhRQIAAAAERgIAAAAECwEAAEgAIC4AAEQAMC8AAAMAEDAAAEQAMDEBAE0AITJAAEUAITMEAEYAITQAAEcAIDUAADkAIEwAAAMAIE0AAAMAIAAAAAAAAAFTQAAAAAEFUwQAAAABVAQAAAABVQQAAAABVgQAAAABVwQAAAABAlMBAAAABFgBAAAABQFTAQAAAAEFEQAAbAAgEgAAbwAgTgAAbQAgTwAAbgAgUgAAAQAgAVMBAAAABAMRAABsACBOAABtACBSAAABACABAgAAawAgAAAAAAAFUwIAAAABVAIAAAABVQIAAAABVgIAAAABVwIAAAABBxEAAGUAIBIAAGgAIE4AAGYAIE8AAGcAIFAAAAMAIFEAAAMAIFIAABwAIAQyQAAAAAEzBAAAAAE0gAAAAAE1AABbACACAAAAHAAgEQAAZQAgAwAAAAMAIBEAAGUAIBIAAGkAIAYAAAADACAKAABpACAyQABWACEzBABXACE0gAAAAAE1AABYACAEMkAAVgAhMwQAVwAhNIAAAAABNQAAWAAgAxEAAGUAIE4AAGYAIFIAABwAIAIBAABdACA0AABQACACSgEAAAABSwIAAAABAgAAAAEAIBEAAGwAIAMAAAAGACARAABsACASAABwACAEAAAABgAgCgAAcAAgSgEAWQAhSwIAYwAhAkoBAFkAIUsCAGMAIQECBAIBAQABAAAABRcABxgACBkACRoAChsACwAAAAAABRcABxgACBkACRoAChsACwEBAAEBAQABBRcAEBgAERkAEhoAExsAFAAAAAAABRcAEBgAERkAEhoAExsAFAMCAQQFAQcIAQgJAQkKAQsMAQwOAw0PBA4RAQ8TAxAUBRMVARQWARUXAxwaBh0bDB4dAh8eAiAgAiEhAiIiAiMkAiQmAyUnDSYpAicrAygsDiktAiouAisvAywyDy0zFQ',
}

/** A part of the query compiler; it has no type declarations. */
const part = (file: string) => import(`@prisma/client/runtime/query_compiler_fast_bg.postgresql.${file}`)

config.compilerWasm = {
  getRuntime: () => part('mjs'),
  getQueryCompilerWasmModule: async () => {
    const { wasm } = await part('wasm-base64.mjs')
    return Reflect.construct(Reflect.get(globalThis, 'WebAssembly').Module, [Buffer.from(wasm, 'base64')])
  },
  importName: './query_compiler_fast_bg.js',
}

/** As much of the generated types as the tests need. */
export interface PrismaClient {
  readonly account: {
    create(query: { data: Account }): Promise<Account>
    findUnique(query: { where: { id: string } }): Promise<Account | null>
    findFirst(query: { where: { cents: { gt: number } } }): Promise<Account | null>
    findMany(query: { where: { id: { in: string[] } } }): Promise<Account[]>
    update(query: {
      where: { id: string; cents?: { gte: number } }
      data: { cents: number | { decrement: number } }
    }): Promise<Account>
    updateManyAndReturn(query: {
      where: { id: string; cents?: { gte: number } }
      data: { cents: { decrement: number } }
    }): Promise<Account[]>
  }
  readonly entry: { findMany(query: { include: { owner: true }; orderBy: { account: 'asc' } }): Promise<unknown[]> }
  $disconnect(): Promise<void>
  $transaction<T>(work: (tx: PrismaClient) => Promise<T>, options?: { isolationLevel?: 'RepeatableRead' }): Promise<T>
}

export interface Account {
  readonly id: string
  readonly cents: number
}

export const PrismaClient = runtime.getPrismaClient(config) as unknown as new (options: {
  adapter: runtime.PrismaClientOptions['adapter']
}) => PrismaClient
