// The output of `prisma generate` for schema.prisma, reduced to what this example uses. That command replaces this file with the full client.
import * as runtime from '@prisma/client/runtime/client'

const config: runtime.GetPrismaClientConfig = {
  previewFeatures: [],
  clientVersion: '7.10.1',
  engineVersion: 'd1b3f377ca835d73fd50954a5e22128b9ebdd6b8',
  activeProvider: 'postgresql',
  inlineSchema:
    'generator client {\n  provider            = "prisma-client"\n  output              = "./generated"\n  importFileExtension = "ts"\n}\n\ndatasource db {\n  provider = "postgresql"\n}\n\nmodel Event {\n  id    String @id\n  seats Int\n}\n\nmodel Ticket {\n  id      Int    @id @default(autoincrement())\n  eventId String\n}\n\nmodel Order {\n  id      Int    @id @default(autoincrement())\n  eventId String\n}\n',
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
  '{"models":{"Event":{"fields":[{"name":"id","kind":"scalar","type":"String"},{"name":"seats","kind":"scalar","type":"Int"}],"dbName":null,"schema":null},"Ticket":{"fields":[{"name":"id","kind":"scalar","type":"Int"},{"name":"eventId","kind":"scalar","type":"String"}],"dbName":null,"schema":null},"Order":{"fields":[{"name":"id","kind":"scalar","type":"Int"},{"name":"eventId","kind":"scalar","type":"String"}],"dbName":null,"schema":null}},"enums":{},"types":{}}',
)
config.parameterizationSchema = {
  strings: JSON.parse(
    '["where","Event.findUnique","Event.findUniqueOrThrow","orderBy","cursor","Event.findFirst","Event.findFirstOrThrow","Event.findMany","data","Event.createOne","Event.createMany","Event.createManyAndReturn","Event.updateOne","Event.updateMany","Event.updateManyAndReturn","create","update","Event.upsertOne","Event.deleteOne","Event.deleteMany","having","_count","_avg","_sum","_min","_max","Event.groupBy","Event.aggregate","Ticket.findUnique","Ticket.findUniqueOrThrow","Ticket.findFirst","Ticket.findFirstOrThrow","Ticket.findMany","Ticket.createOne","Ticket.createMany","Ticket.createManyAndReturn","Ticket.updateOne","Ticket.updateMany","Ticket.updateManyAndReturn","Ticket.upsertOne","Ticket.deleteOne","Ticket.deleteMany","Ticket.groupBy","Ticket.aggregate","Order.findUnique","Order.findUniqueOrThrow","Order.findFirst","Order.findFirstOrThrow","Order.findMany","Order.createOne","Order.createMany","Order.createManyAndReturn","Order.updateOne","Order.updateMany","Order.updateManyAndReturn","Order.upsertOne","Order.deleteOne","Order.deleteMany","Order.groupBy","Order.aggregate","AND","OR","NOT","id","eventId","equals","in","notIn","lt","lte","gt","gte","contains","startsWith","endsWith","not","seats","set","increment","decrement","multiply","divide"]',
  ),
  graph:
    'ax8wBTwAAFoAMD0AAAQAED4AAFoAMD8BAAAAAUwCAFUAIQEAAAABACABAAAAAQAgBTwAAFoAMD0AAAQAED4AAFoAMD8BAFYAIUwCAFUAIQADAAAABAAgAwAABQAwBAAAAQAgAwAAAAQAIAMAAAUAMAQAAAEAIAMAAAAEACADAAAFADAEAAABACACPwEAAAABTAIAAAABAQgAAAkAIAI_AQAAAAFMAgAAAAEBCAAACwAwAQgAAAsAMAI_AQBgACFMAgBhACECAAAAAQAgCAAADgAgAj8BAGAAIUwCAGEAIQIAAAAEACAIAAAQACACAAAABAAgCAAAEAAgAwAAAAEAIA8AAAkAIBAAAA4AIAEAAAABACABAAAABAAgBRUAAGcAIBYAAGgAIBcAAGsAIBgAAGoAIBkAAGkAIAU8AABZADA9AAAXABA-AABZADA_AQBOACFMAgBNACEDAAAABAAgAwAAFgAwFAAAFwAgAwAAAAQAIAMAAAUAMAQAAAEAIAU8AABYADA9AAAdABA-AABYADA_AgAAAAFAAQBWACEBAAAAGgAgAQAAABoAIAU8AABYADA9AAAdABA-AABYADA_AgBVACFAAQBWACEAAwAAAB0AIAMAAB4AMAQAABoAIAMAAAAdACADAAAeADAEAAAaACADAAAAHQAgAwAAHgAwBAAAGgAgAj8CAAAAAUABAAAAAQEIAAAiACACPwIAAAABQAEAAAABAQgAACQAMAEIAAAkADACPwIAYQAhQAEAYAAhAgAAABoAIAgAACcAIAI_AgBhACFAAQBgACECAAAAHQAgCAAAKQAgAgAAAB0AIAgAACkAIAMAAAAaACAPAAAiACAQAAAnACABAAAAGgAgAQAAAB0AIAUVAABiACAWAABjACAXAABmACAYAABlACAZAABkACAFPAAAVwAwPQAAMAAQPgAAVwAwPwIATQAhQAEATgAhAwAAAB0AIAMAAC8AMBQAADAAIAMAAAAdACADAAAeADAEAAAaACAFPAAAVAAwPQAANgAQPgAAVAAwPwIAAAABQAEAVgAhAQAAADMAIAEAAAAzACAFPAAAVAAwPQAANgAQPgAAVAAwPwIAVQAhQAEAVgAhAAMAAAA2ACADAAA3ADAEAAAzACADAAAANgAgAwAANwAwBAAAMwAgAwAAADYAIAMAADcAMAQAADMAIAI_AgAAAAFAAQAAAAEBCAAAOwAgAj8CAAAAAUABAAAAAQEIAAA9ADABCAAAPQAwAj8CAGEAIUABAGAAIQIAAAAzACAIAABAACACPwIAYQAhQAEAYAAhAgAAADYAIAgAAEIAIAIAAAA2ACAIAABCACADAAAAMwAgDwAAOwAgEAAAQAAgAQAAADMAIAEAAAA2ACAFFQAAWwAgFgAAXAAgFwAAXwAgGAAAXgAgGQAAXQAgBTwAAEwAMD0AAEkAED4AAEwAMD8CAE0AIUABAE4AIQMAAAA2ACADAABIADAUAABJACADAAAANgAgAwAANwAwBAAAMwAgBTwAAEwAMD0AAEkAED4AAEwAMD8CAE0AIUABAE4AIQ0VAABQACAWAABTACAXAABQACAYAABQACAZAABQACBBAgAAAAFCAgAAAARDAgAAAAREAgAAAAFFAgAAAAFGAgAAAAFHAgAAAAFLAgBSACEOFQAAUAAgGAAAUQAgGQAAUQAgQQEAAAABQgEAAAAEQwEAAAAERAEAAAABRQEAAAABRgEAAAABRwEAAAABSAEAAAABSQEAAAABSgEAAAABSwEATwAhDhUAAFAAIBgAAFEAIBkAAFEAIEEBAAAAAUIBAAAABEMBAAAABEQBAAAAAUUBAAAAAUYBAAAAAUcBAAAAAUgBAAAAAUkBAAAAAUoBAAAAAUsBAE8AIQhBAgAAAAFCAgAAAARDAgAAAAREAgAAAAFFAgAAAAFGAgAAAAFHAgAAAAFLAgBQACELQQEAAAABQgEAAAAEQwEAAAAERAEAAAABRQEAAAABRgEAAAABRwEAAAABSAEAAAABSQEAAAABSgEAAAABSwEAUQAhDRUAAFAAIBYAAFMAIBcAAFAAIBgAAFAAIBkAAFAAIEECAAAAAUICAAAABEMCAAAABEQCAAAAAUUCAAAAAUYCAAAAAUcCAAAAAUsCAFIAIQhBCAAAAAFCCAAAAARDCAAAAARECAAAAAFFCAAAAAFGCAAAAAFHCAAAAAFLCABTACEFPAAAVAAwPQAANgAQPgAAVAAwPwIAVQAhQAEAVgAhCEECAAAAAUICAAAABEMCAAAABEQCAAAAAUUCAAAAAUYCAAAAAUcCAAAAAUsCAFAAIQtBAQAAAAFCAQAAAARDAQAAAAREAQAAAAFFAQAAAAFGAQAAAAFHAQAAAAFIAQAAAAFJAQAAAAFKAQAAAAFLAQBRACEFPAAAVwAwPQAAMAAQPgAAVwAwPwIATQAhQAEATgAhBTwAAFgAMD0AAB0AED4AAFgAMD8CAFUAIUABAFYAIQU8AABZADA9AAAXABA-AABZADA_AQBOACFMAgBNACEFPAAAWgAwPQAABAAQPgAAWgAwPwEAVgAhTAIAVQAhAAAAAAABTQEAAAABBU0CAAAAAU4CAAAAAU8CAAAAAVACAAAAAVECAAAAAQAAAAAAAAAAAAAAAAAABRUABhYABxcACBgACRkACgAAAAAABRUABhYABxcACBgACRkACgAAAAUVABAWABEXABIYABMZABQAAAAAAAUVABAWABEXABIYABMZABQAAAAFFQAaFgAbFwAcGAAdGQAeAAAAAAAFFQAaFgAbFwAcGAAdGQAeAQIBAgMBBQYBBgcBBwgBCQoBCgwCCw0DDA8BDRECDhIEERMBEhQBExUCGhgFGxkLHBsMHRwMHh8MHyAMICEMISMMIiUCIyYNJCgMJSoCJisOJywMKC0MKS4CKjEPKzIVLDQWLTUWLjgWLzkWMDoWMTwWMj4CMz8XNEEWNUMCNkQYN0UWOEYWOUcCOkoZO0sf',
}

/** Loads a part of the query compiler, which has no type declarations. */
const part = (file: string) => import(`@prisma/client/runtime/query_compiler_fast_bg.postgresql.${file}`)

config.compilerWasm = {
  getRuntime: () => part('mjs'),
  getQueryCompilerWasmModule: async () => {
    const { wasm } = await part('wasm-base64.mjs')
    return Reflect.construct(Reflect.get(globalThis, 'WebAssembly').Module, [Buffer.from(wasm, 'base64')])
  },
  importName: './query_compiler_fast_bg.js',
}

interface Model {
  create(query: { data: { eventId: string } }): Promise<{ id: number; eventId: string }>
  count(query: { where: { eventId: string } }): Promise<number>
}

interface Client {
  readonly order: Model
  readonly ticket: Model
  $queryRaw<Rows>(text: TemplateStringsArray, ...values: unknown[]): Promise<Rows>
  $transaction<T>(work: (tx: Client) => Promise<T>): Promise<T>
}

export const PrismaClient = runtime.getPrismaClient(config) as unknown as new (options: {
  adapter: runtime.PrismaClientOptions['adapter']
}) => Client
