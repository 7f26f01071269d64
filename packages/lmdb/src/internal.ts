export { type LockMode, LockTable, LockTimeoutError, outlastsVote } from './locks.ts'
export {
  beginTry,
  type CallOrigin,
  type CallRow,
  countDue,
  endTry,
  findDestinations,
  firstDue,
  firstForOthers,
  isNew,
  newRow,
  oldFailures,
  passedCall,
  showsTry,
  waitingUntil,
  whileTheyFit,
} from './outbox/job-rows.ts'
export {
  discardRow,
  foundCall,
  isStoppedRow,
  matchingCalls,
  pageOfCalls,
  reportCalls,
  selectCalls,
  stopRow,
  tryAgain,
} from './outbox/operator.ts'
export { movedRows, selectSchedules } from './outbox/schedules.ts'
