/** Divides the requests of a round into transactions, by the rules of PostgreSQL's protocol, and finds their outcomes. */
import type { TimedTxn } from '../../src/app/sim/serial-order.ts';
import type { Response } from './connection.ts';
import { isRaised } from './connection.ts';
import type { Recording, Request } from './player.ts';
import { CONFLICT_ERRORS, FAULT_ERRORS } from './player.ts';
import type { Statement } from './script.ts';
import { changesSchema, control } from './script.ts';

export interface Step {
  readonly statement: Statement;
  /** Undefined if the connection was lost first, or the outcome is unknown. */
  readonly response: Response | undefined;
  readonly request: Request;
}

export interface Txn extends TimedTxn {
  readonly session: number;
  /** Whether the steps begin with `BEGIN`. Otherwise they were sent in one request, and commit at its end. */
  readonly isBlock: boolean;
  readonly outcome: 'committed' | 'aborted' | 'unknown';
  readonly steps: readonly Step[];
}

const END = /^(COMMIT|COMMIT AND CHAIN|ROLLBACK)$/;
const CHAINED: Response = { rows: [], notices: [], tag: 'BEGIN' };
const CHANGED_RESULT = 'cached plan must not change result type';

/** Whether the error depends on concurrency or faults, so that no serial execution has to reproduce it. */
export function isInterrupted(response: Response | undefined): boolean {
  const error = response?.error;
  if (error === undefined || isRaised(error)) return false;
  const { code, message } = error;
  return (
    CONFLICT_ERRORS.includes(code) || FAULT_ERRORS.includes(code) || message === CHANGED_RESULT
  );
}

/** Describes the first response that is wrong in any order, if there is one. */
export function findForbidden({ round, requests, hasFaults }: Recording): string | undefined {
  for (const { session, reply } of requests) {
    if (reply.status === undefined && !hasFaults) return `session ${session} got no response`;
    for (const { error } of reply.responses) {
      if (error === undefined) continue;
      const isForbidden =
        error.code.startsWith('XX') ||
        (FAULT_ERRORS.includes(error.code) && !hasFaults) ||
        (error.message === CHANGED_RESULT && !changesSchema(round));
      if (isForbidden) return `session ${session} got ${error.code}: ${error.message}`;
    }
  }
  return undefined;
}

export function transactionsOf({ requests }: Recording): Txn[] {
  const sessions = new Set(requests.map(({ session }) => session));
  return [...sessions].flatMap((session) =>
    ofSession(requests.filter((request) => request.session === session)),
  );
}

function ofSession(requests: readonly Request[]): Txn[] {
  const txns: Txn[] = [];
  let steps: Step[] = [];
  const isBlock = (): boolean => steps[0]?.statement.sql.startsWith('BEGIN') === true;
  const finish = (): void => {
    const previous = txns.findLast(({ outcome }) => outcome !== 'unknown');
    const last = steps.at(-1);
    if (last !== undefined) txns.push(txnOf(steps, last, isBlock(), previous));
    steps = [];
  };
  for (const request of requests) {
    const { statements, reply } = request;
    for (const [i, statement] of statements.entries()) {
      // An error at Sync counts for the last statement, as it does in a simple query.
      const atSync = i === statements.length - 1 ? reply.responses[i + 1] : undefined;
      const response = atSync ?? reply.responses[i];
      const isUnknown = response?.error?.code === '40003';
      steps.push({ statement, response: isUnknown ? undefined : response, request });
      if (END.test(statement.sql)) finish();
      if (response?.error !== undefined) break;
      if (statement.sql.endsWith('AND CHAIN'))
        steps.push({ statement: control('BEGIN'), response: CHAINED, request });
    }
    if (!isBlock() || reply.status === 'I') finish();
  }
  finish();
  return txns;
}

function txnOf(steps: readonly Step[], last: Step, isBlock: boolean, follows?: Txn): Txn {
  const outcome = outcomeOf(last, isBlock);
  const { session, received } = last.request;
  return {
    session,
    isBlock,
    outcome,
    steps,
    follows,
    begin: (steps[0] ?? last).request.sent,
    commit: received,
    end: outcome === 'unknown' ? Infinity : received,
    hasEffect: outcome !== 'aborted' && steps.some(({ statement }) => statement.effect !== 'none'),
  };
}

function outcomeOf({ statement, response, request }: Step, isBlock: boolean): Txn['outcome'] {
  if (isBlock && !statement.sql.startsWith('COMMIT')) return 'aborted';
  if (response === undefined) return 'unknown';
  if (response.error !== undefined || response.tag === 'ROLLBACK') return 'aborted';
  // In the extended protocol, the commit may follow the last command tag.
  const isAcknowledged = response.tag === 'COMMIT' || request.reply.status !== undefined;
  return isAcknowledged ? 'committed' : 'unknown';
}
