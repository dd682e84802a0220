/**
 * The gateway's side of a row program that runs and commits at the leader (cluster/leader/commit/eval-run.ts). It finds the
 * range, sends the program once, and determines the outcome (TXN-11, vote.ts). Unlike a prepare, a request that had no
 * effect is not resent. The caller runs the statement as an ordinary transaction instead.
 */
import { cancellationOf } from '../../../base/cancellation.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import type { AttemptId, TxnId } from '../../../base/ids.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import { spanContains, spanCovers } from '../../../base/span.ts';
import type { RowProgram } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { tableSpan } from '../../../base/kv/keyspace.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { SendResult } from '../routing/range-router.ts';
import type { CommittedReply, RunRequest, Unrouted } from '../../protocol/requests.ts';
import { recoverResult } from '../commit/recover-result.ts';
import { KeyProbe } from './key-probe.ts';
import type { TxnServices } from '../txn-services.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import { learnOutcome, voteOf } from '../commit/vote.ts';

/** A statement whose `lock_timeout` is set higher than this runs as an ordinary transaction. */
const LOCK_TIMEOUT_MAX_MS = 2000;

/**
 * Runs and commits a row program in one request to its leader. Returns false if it had no effect, and must run as an
 * ordinary transaction.
 */
export function runAtLeader(
  services: TxnServices,
  program: RowProgram,
  signal: AbortSignal,
): MaybePromise<boolean> {
  const attempt = attemptOf(services, program, signal, undefined);
  return attempt === undefined ? false : send(attempt);
}

/**
 * Sends several row programs to their leader in one frame. Each names its predecessor, so they take effect in order
 * (TXN-15). The first program that belongs to another range or cannot be sent yields false, and so do all later ones.
 */
export function runAllAtLeader(
  services: TxnServices,
  programs: readonly RowProgram[],
  signal: AbortSignal,
): Promise<boolean>[] {
  let before: Attempt | undefined;
  let isCut = false;
  return programs.map((program) => {
    const attempt = isCut
      ? undefined
      : attemptOf(services, program, signal, before?.request.attemptId);
    const first = before ?? attempt;
    if (attempt === undefined || attempt.descriptor.rangeId !== first?.descriptor.rangeId) {
      isCut = true;
      return Promise.resolve(false);
    }
    before = attempt;
    return promised(() => send(attempt));
  });
}

async function promised(call: () => MaybePromise<boolean>): Promise<boolean> {
  return call();
}

function attemptOf(
  services: TxnServices,
  program: RowProgram,
  signal: AbortSignal,
  after: AttemptId | undefined,
): Attempt | undefined {
  const { router, clock, self } = services;
  if (program.lockTimeoutMs > LOCK_TIMEOUT_MAX_MS) return undefined;
  // Only an ordinary transaction checks its writes against the free disk space.
  if (services.disks.isTight) return undefined;
  const target = targetOf(services, program);
  const readTs = target === undefined ? undefined : clock.reading();
  if (target === undefined || readTs === undefined) return undefined;
  const { descriptor, anchor } = target;
  const leader = router.leaderOf(descriptor.rangeId);
  const bytes = leader === undefined || leader === self ? undefined : program.encode();
  if (leader === undefined || (leader !== self && bytes === undefined)) return undefined;
  const attemptId = services.ids.next();
  const request: Unrouted<RunRequest> = {
    kind: 'run',
    attemptId,
    after,
    txnId: attemptId as string as TxnId,
    anchor,
    readTs,
    timeoutMs: program.lockTimeoutMs,
    program: bytes === undefined ? program : { bytes },
  };
  return { services, program, descriptor, request, cancellation: cancellationOf(signal) };
}

interface Attempt {
  readonly services: TxnServices;
  readonly program: RowProgram;
  readonly descriptor: RangeDescriptor;
  readonly request: Unrouted<RunRequest>;
  readonly cancellation: Cancellation;
}

function send(attempt: Attempt): MaybePromise<boolean> {
  const { services, descriptor, request, cancellation } = attempt;
  const { router, census, env } = services;
  const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation };
  const sent = router.sendOnce(descriptor, request, options);
  if (!isPromise(sent)) return outcomeOf(attempt, sent);
  env.counters.txnsBegun++;
  census.enter(request.txnId, cancellation);
  const outcome = sent.then((attempted) => outcomeOf(attempt, attempted));
  return outcome.finally(() => {
    env.counters.txnsEnded++;
    census.leave(request.txnId);
  });
}

function outcomeOf(attempt: Attempt, attempted: SendResult): MaybePromise<boolean> {
  const { services, descriptor } = attempt;
  if (attempted.kind === 'reply' && attempted.reply.kind === 'lockRefused') {
    throw new KvError('lock_timeout', 'canceling statement due to lock timeout');
  }
  const vote = voteOf(services, attempted);
  switch (vote?.kind) {
    case 'committed':
      return done(attempt, vote);
    case undefined:
      // The request was not handled. It is not resent, because the fallback transaction will find the leader.
      services.router.noteFailure(descriptor, attempted);
      return notDone(attempt);
    case 'refused':
    case 'moved':
    case 'elsewhere':
      return notDone(attempt);
    default:
      return learn(attempt);
  }
}

function done(
  { services, program, request }: Attempt,
  { ts, result }: Pick<CommittedReply, 'ts' | 'result'>,
): MaybePromise<boolean> {
  services.env.counters.txnsOnePhase++;
  program.onCommitted?.(ts);
  // A program that ran on this node has kept its result.
  if (program.hasResult !== true || request.program === program) return true;
  if (result === undefined) return recoverResult(services, program, ts).then(() => true);
  program.setResult?.(result);
  return true;
}

function notDone({ cancellation }: Attempt): boolean {
  if (cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
  return false;
}

async function learn(attempt: Attempt): Promise<boolean> {
  const { attemptId, anchor } = attempt.request;
  const ts = await learnOutcome(attempt.services, attemptId, anchor);
  return ts === undefined ? notDone(attempt) : done(attempt, { ts });
}

/* ---------- choosing the range ---------- */

interface Target {
  readonly descriptor: RangeDescriptor;
  readonly anchor: Key;
}

/**
 * Returns the range in which the program can run: the range that contains its whole table, or else all keys that it
 * accesses first. Returns undefined if there is none.
 */
function targetOf({ router }: TxnServices, program: RowProgram): Target | undefined {
  const span = tableSpan(program.table.tableId);
  const first = router.find(span.start);
  if (spanCovers(first, span)) return { descriptor: first, anchor: span.start };
  const probe = new KeyProbe();
  const hasRun = program.run(probe);
  if (!isPromise(hasRun) && !hasRun) return undefined;
  const [anchor] = probe.keys;
  if (anchor === undefined) return undefined;
  const descriptor = router.find(anchor);
  const isHere = probe.keys.every((key) => spanContains(descriptor, key));
  return isHere ? { descriptor, anchor } : undefined;
}
