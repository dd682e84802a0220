/** Divides the requests of a round into transactions, by the rules of PostgreSQL's protocol, and finds their outcomes. */
import type { TimedTxn } from '../../src/app/sim/serial-order.ts';
import type { Response } from './connection.ts';
import { isRaised } from './connection.ts';
import type { Allowed } from './exceptions.ts';
import { EXCEPTION } from './exceptions.ts';
import type { Recording, Request } from './player.ts';
import { CONFLICT_ERRORS, FAULT_ERRORS } from './player.ts';
import type { Level, Statement } from './script.ts';
import { LEVELS, changesSchema, control, withLiterals } from './script.ts';

export interface Step {
  readonly statement: Statement;
  /** Undefined if the connection was lost first, or the outcome is unknown. */
  readonly response: Response | undefined;
  readonly request: Request;
}

export interface Txn extends TimedTxn {
  commit: number;
  readonly session: number;
  /** Whether the steps begin with `BEGIN`. Otherwise they were sent in one request, and commit at its end. */
  readonly isBlock: boolean;
  readonly outcome: 'committed' | 'aborted' | 'unknown';
  readonly steps: readonly Step[];
  /** The level that the client has asked for. The stricter ones rule out some exceptions. */
  readonly level: Level;
}

const END = /^(COMMIT|COMMIT AND CHAIN|ROLLBACK)$/;
const ASKS_FOR_LEVEL = /^(BEGIN|SET TRANSACTION) ISOLATION LEVEL/;
const TIMEOUTS = ['55P03', '57014'];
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
export function findForbidden(
  { round, requests, hasFaults }: Recording,
  allowed: Allowed,
): string | undefined {
  for (const { session, reply } of requests) {
    if (reply.status === undefined && !hasFaults) return `session ${session} got no response`;
    for (const { error } of reply.responses) {
      if (error === undefined) continue;
      const isForbidden =
        error.code.startsWith('XX') ||
        (FAULT_ERRORS.includes(error.code) && !hasFaults) ||
        (TIMEOUTS.includes(error.code) &&
          !isRaised(error) &&
          !allowed.has(EXCEPTION.lockFailures)) ||
        (error.message === CHANGED_RESULT && !changesSchema(round));
      if (isForbidden) return `session ${session} got ${error.code}: ${error.message}`;
    }
  }
  return undefined;
}

/** Describes the first COMMIT that a seal should have protected (TXN-63). The oracle's own store has no seals. */
export function findLateConflict(recording: Recording): string | undefined {
  const late = recording.hasFaults
    ? undefined
    : transactionsOf(recording).find(hasConflictAtCommit);
  return late && `session ${late.session} got a conflict at COMMIT, although its block was sealed`;
}

/** A block is sealed unless it has asked for SERIALIZABLE, or its last statement was sent together with `COMMIT`. */
function hasConflictAtCommit({ isBlock, level, steps }: Txn): boolean {
  const [previous, last] = steps.slice(-2);
  if (!isBlock || level === 'SERIALIZABLE' || last?.statement.sql.startsWith('COMMIT') !== true)
    return false;
  const code = last.response?.error?.code;
  return previous?.request.sent !== last.request.sent && (code === '40001' || code === '40P01');
}

export function transactionsOf({ round, requests }: Recording): Txn[] {
  const sessions = new Set(requests.map(({ session }) => session));
  return [...sessions].flatMap((session) => {
    const settings = [...(round.sessions[session]?.tuning ?? []), round.fixture.login].join();
    const own = requests.filter((request) => request.session === session);
    return ofSession(own, levelIn(settings));
  });
}

function levelIn(sql: string): Level {
  return LEVELS.find((level) => sql.toUpperCase().includes(level)) ?? 'READ COMMITTED';
}

/** Returns the steps that have not failed, and that no rollback to a savepoint has undone. */
export function keptSteps({ steps }: Txn): Step[] {
  const kept: Step[] = [];
  for (const step of steps) {
    if (step.response?.error !== undefined) continue;
    const savepoint = step.statement.sql.replace('ROLLBACK TO', 'SAVEPOINT');
    if (savepoint === step.statement.sql) kept.push(step);
    else kept.length = kept.findLastIndex(({ statement }) => statement.sql === savepoint) + 1;
  }
  return kept;
}

function ofSession(requests: readonly Request[], defaultLevel: Level): Txn[] {
  const txns: Txn[] = [];
  let steps: Step[] = [];
  const isBlock = (): boolean => steps[0]?.statement.sql.startsWith('BEGIN') === true;
  /** The level that the open block has asked for. A chained block keeps it. */
  let level = defaultLevel;
  const finish = (previous = txns.findLast(({ outcome }) => outcome !== 'unknown')): void => {
    const last = steps.at(-1);
    if (last !== undefined) txns.push({ ...txnOf(steps, last, isBlock(), previous), level });
    if (last?.statement.sql.endsWith('AND CHAIN') !== true || last.response?.error)
      level = defaultLevel;
    steps = [];
  };
  for (const request of requests) {
    const { statements, reply } = request;
    const parts = statements[0]?.parts;
    if (parts !== undefined) {
      for (const [i, step] of stepsOfRoutine(parts, request).entries()) {
        steps.push(step);
        finish(i === 0 ? undefined : txns.at(-1));
      }
      continue;
    }
    for (const [i, statement] of statements.entries()) {
      if (ASKS_FOR_LEVEL.test(statement.sql)) level = levelIn(statement.sql);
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
  for (const [i, txn] of txns.entries()) txn.commit = commitOf(txn, txns.slice(i), txns);
  return txns;
}

/** Transactions that end in one exchange with the server probably committed at even intervals of it. */
function commitOf({ steps }: Txn, remaining: readonly Txn[], all: readonly Txn[]): number {
  const { sent = 0, received = 0 } = steps.at(-1)?.request ?? {};
  const count = (txns: readonly Txn[]): number =>
    txns.filter((txn) => txn.steps.at(-1)?.request.sent === sent).length;
  return received - ((received - sent) * (count(remaining) - 1)) / count(all);
}

/** Returns one step for each transaction that a routine may have begun. Its notices tell how many have committed. */
function stepsOfRoutine(parts: readonly Statement[], request: Request): Step[] {
  const { responses, status } = request.reply;
  const error = responses.at(-1)?.error;
  const noticed = responses.flatMap(({ notices }) => notices).length;
  const committed = status !== undefined && error === undefined ? parts.length : noticed;
  const failure = error === undefined || error.code === '40003' ? undefined : { error };
  return parts.slice(0, error === undefined ? undefined : committed + 1).map((part, i) => {
    const end = i < committed ? { tag: 'DO' } : failure;
    const sql = `DO $$ BEGIN ${withLiterals(part.sql)}; END $$`;
    return {
      statement: { ...request.statements[0], ...part, sql },
      response: end && { rows: [], notices: [], ...end },
      request,
    };
  });
}

function txnOf(
  steps: readonly Step[],
  last: Step,
  isBlock: boolean,
  follows?: Txn,
): Omit<Txn, 'level'> {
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
