import { setTimeout } from 'node:timers/promises'
import { operationScope } from '@verdict/context'
import { OperationRun } from '../src/context/operation-run.ts'
import { SessionWork } from '../src/context/session-work.ts'
import { id } from './names.ts'

// Its operations give async functions to forEach, and return before these end. With the argument
// `with another failure`, other code of the process fails as well.
const [, , others = 'alone'] = process.argv

const work = new SessionWork(id)
const print = ({ message }: Error): void => console.log(message)
let running = 0
const save = async (order: string): Promise<void> => {
  running += 1
  try {
    await work.ask(`a put of ${order}`, async () => await setTimeout(5))
    await work.ask(`a put of the lines of ${order}`, () => Promise.reject(new Error('the branch has ended')))
  } catch (error) {
    await setTimeout(5) // as a library that releases a lock elsewhere
    console.log(`${order} ends.`)
    running -= 1
    throw new Error(`The library could not save ${order}.`, { cause: error })
  }
}

const returning = new OperationRun({ participant: 'payments', operation: 'debit', id }, print)
operationScope.run(returning, () => ['a', 'b'].forEach((order) => void save(order)))
try {
  returning.returned()
} catch (error) {
  console.log(String(error))
}
const throwing = new OperationRun({ participant: 'payments', operation: 'credit', id }, print)
operationScope.run(throwing, () => ['c'].forEach((order) => void save(order)))
throwing.ended()

do await setTimeout(1)
while (running > 0)
if (others === 'with another failure') void Promise.reject(new Error('This one is not of the operation.'))
await setTimeout(5)
console.log('The process goes on.')
