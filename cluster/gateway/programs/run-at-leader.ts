/**
 * The gateway's side of a row program that runs and commits at the leader (cluster/leader/commit/eval-run.ts). It finds
 * the range, sends the program once, and determines the outcome (TXN-11, vote.ts). Unlike a prepare, a request that had
 * no effect is resent only if the leader asks for the program's body. Otherwise the caller runs the statement as an
 * ordinary transaction.
 */
import { Cancellation, cancellationOf } from '../../../base/cancellation.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import type { AttemptId, TxnId } from '../../../base/ids.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { type Key, spanCovers, spanHasAll } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type { BoundProgram, ProgramCommit } from '../../../base/kv/row-programs.ts';
import type { LeaderTerm, PendingConfirmation } from '../../../base/kv/confirmation.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RunRequest, Unrouted } from '../../protocol/requests.ts';
import type { CommittedReply } from '../../protocol/replies.ts';
import type { TxnServices } from '../txn-services.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import { learnOutcome, voteOf } from '../commit/vote.ts';
import { type AdvisoryLockHolder, holderOf } from '../locks/advisory-lock-holder.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { SendResult } from '../routing/range-sender.ts';

type Services = Pick<
  TxnServices,
  | 'self'
  | 'env'
  | 'ids'
  | 'clock'
  | 'router'
  | 'commits'
  | 'recovery'
  | 'census'
  | 'deadlocks'
  | 'disks'
  | 'parentLocks'
  | 'bulkWindow'
  | 'version'
>;

/** A statement whose `lock_timeout` is set higher than this runs as an ordinary transaction. */
const LOCK_TIMEOUT_MAX_MS = 2000;

/**
 * Runs and commits a row program in one request to its leader. Returns undefined if it had no effect, and must run as
 * an ordinary transaction.
 */
export function runAtLeader(
  services: Services,
  program: BoundProgram,
  signal: AbortSignal,
  group: LockGroup | undefined,
  pending?: PendingConfirmation,
): MaybePromise<ProgramCommit | undefined> {
  // READ-3: only an entry in the same range can verify the read.
  const range = pending && rangeOf(services, program);
  if (range !== undefined && range.rangeId !== pending?.rangeId)
    return pending?.result.then((isConfirmed) =>
      isConfirmed ? runAtLeader(services, program, signal, group) : undefined,
    );
  const ledIn = isBroken('READ-3') ? undefined : pending;
  const attempt = attemptOf(services, program, signal, undefined, true, ledIn);
  if (attempt === undefined) return undefined;
  if (group?.hasAdvisoryLocks === true) attempt.group = group;
  const sent = attempt.request.program;
  const bytes = 'bytes' in sent ? sent.bytes.length : 0;
  if (bytes < bulkSizes.writeBytesMin.value) return send(attempt);
  // The request would be outdated after a wait. An ordinary transaction waits before it builds its request.
  const { bulkWindow } = services;
  return bulkWindow.hasRoom ? bulkWindow.run(bytes, () => send(attempt)) : undefined;
}

/**
 * Sends several row programs to their leader in one frame. Each names its predecessor, so they take effect in order
 * (TXN-15). The first program that belongs to another range or cannot be sent yields undefined, and so do all later
 * ones.
 */
export function runAllAtLeader(
  services: Services,
  programs: readonly BoundProgram[],
  signal: AbortSignal,
  group: LockGroup | undefined,
): Promise<ProgramCommit | undefined>[] {
  let before: Attempt | undefined;
  let previous: Promise<ProgramCommit | undefined> | undefined;
  let isCut = false;
  return programs.map((program) => {
    const attempt = isCut
      ? undefined
      : attemptOf(services, program, signal, before?.request.attemptId);
    const first = before ?? attempt;
    if (attempt === undefined || attempt.descriptor.rangeId !== first?.descriptor.rangeId) {
      isCut = true;
      return Promise.resolve(undefined);
    }
    before = attempt;
    if (group?.hasAdvisoryLocks === true) attempt.group = group;
    return (previous = promised(() => send(attempt, previous)));
  });
}

async function promised(
  call: () => MaybePromise<ProgramCommit | undefined>,
): Promise<ProgramCommit | undefined> {
  return call();
}

function attemptOf(
  services: Services,
  program: BoundProgram,
  signal: AbortSignal,
  after: AttemptId | undefined,
  mayResend = false,
  ledIn?: LeaderTerm,
): Attempt | undefined {
  const { router, clock, self } = services;
  if (program.lockTimeoutMs > LOCK_TIMEOUT_MAX_MS) return undefined;
  // Only an ordinary transaction checks its writes against the free disk space.
  if (services.disks.isTight) return undefined;
  // Only an ordinary transaction can queue behind a table lock in another range (TXN-49).
  if (services.parentLocks.isClosedAt(program.keys[0] as Key)) return undefined;
  const descriptor = rangeOf(services, program);
  const readTs = descriptor && clock.reading();
  if (descriptor === undefined || readTs === undefined) return undefined;
  const leader = router.leaderOf(descriptor.rangeId);
  const bytes = leader === undefined || leader === self ? undefined : program.encode(leader);
  if (leader === undefined || (leader !== self && bytes === undefined)) return undefined;
  const holder = holderOf(cancellationOf(signal).group);
  const proofs = holder?.proofs;
  // ADVISORY-4: only an ordinary transaction can verify a proof in another range.
  if (
    proofs !== undefined &&
    (services.version.current < SAFE_DEFAULTS_VERSION || !spanHasAll(descriptor, proofs))
  )
    return undefined;
  const attemptId = services.ids.next();
  const request: Unrouted<RunRequest> = {
    kind: 'run',
    attemptId,
    after,
    txnId: attemptId as string as TxnId,
    anchor: must(program.keys[0]),
    readTs,
    timeoutMs: program.lockTimeoutMs,
    program: bytes === undefined ? program : { bytes },
    ticket: services.commits.ticketFor(descriptor),
    acceptsEarlyReply: services.commits.acceptsEarlyReply(descriptor),
    ledIn,
    requiredKeys: proofs,
    rightsTs: services.version.current < SAFE_DEFAULTS_VERSION ? undefined : program.rightsTs,
  };
  const cancellation = cancellationOf(signal);
  return {
    services,
    program,
    descriptor,
    request,
    signal,
    cancellation,
    mayResend,
    holder,
    group: undefined,
  };
}

interface Attempt {
  readonly services: Services;
  readonly program: BoundProgram;
  readonly descriptor: RangeDescriptor;
  readonly request: Unrouted<RunRequest>;
  readonly signal: AbortSignal;
  readonly cancellation: Cancellation;
  /** True if the program is sent once more, with its body, when the leader asks for that. */
  readonly mayResend: boolean;
  readonly holder: AdvisoryLockHolder | undefined;
  /** Set if the session has advisory locks. Otherwise it holds nothing while it waits, and cannot be in a cycle. */
  group: LockGroup | undefined;
}

function send(
  attempt: Attempt,
  previous?: Promise<unknown>,
): MaybePromise<ProgramCommit | undefined> {
  const { services, descriptor, request, cancellation, holder } = attempt;
  if (attempt.group !== undefined || holder !== undefined) {
    const sending = sendWatched(attempt, previous);
    return holder?.watch(sending, request.attemptId, request.anchor) ?? sending;
  }
  const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation };
  const sent = services.commits.send(descriptor, request, options);
  return isPromise(sent) ? awaitOutcome(attempt, sent) : outcomeOf(attempt, sent);
}

/**
 * Sends a program whose wait the deadlock detector can end (TXN-45). That works like a cancel request, so the program
 * fails only if it has certainly not committed. In a pipeline, its wait begins when the `previous` one has ended.
 */
async function sendWatched(
  attempt: Attempt,
  previous: Promise<unknown> | undefined,
): Promise<ProgramCommit | undefined> {
  const { services, descriptor, request, cancellation, group } = attempt;
  const own = new Cancellation().onBehalfOf(cancellation);
  const cancel = (): void => own.cancel();
  if (cancellation.isCancelled) cancel();
  cancellation.onCancel(cancel);
  const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: own };
  const sent = services.commits.send(descriptor, request, options);
  const watched = async (): Promise<SendResult> => {
    await previous?.catch(() => undefined);
    const unwatch = services.deadlocks.watch(
      { txnId: request.txnId, group },
      descriptor,
      (why) => {
        if (why === 'deadlock') cancel();
      },
      own,
    );
    try {
      return await sent;
    } finally {
      unwatch();
      cancellation.offCancel(cancel);
    }
  };
  const commit = await awaitOutcome(attempt, watched());
  if (commit !== undefined || !own.isCancelled || cancellation.isCancelled) return commit;
  services.env.counters.deadlocks++;
  throw new KvError('deadlock', 'deadlock detected');
}

async function awaitOutcome(
  attempt: Attempt,
  sent: Promise<SendResult>,
): Promise<ProgramCommit | undefined> {
  const { census, env } = attempt.services;
  const { txnId } = attempt.request;
  env.counters.txnsBegun++;
  census.enter(txnId, attempt.cancellation);
  try {
    const outcome = outcomeOf(attempt, await sent);
    return isPromise(outcome) ? await outcome : outcome;
  } finally {
    env.counters.txnsEnded++;
    census.leave(txnId);
  }
}

function outcomeOf(
  attempt: Attempt,
  attempted: SendResult,
): MaybePromise<ProgramCommit | undefined> {
  const { services, descriptor, program } = attempt;
  const reply = attempted.kind === 'reply' ? attempted.reply : undefined;
  if (reply?.kind === 'lockRefused') {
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
    case 'refused': {
      if (reply?.kind !== 'refused' || reply.reason !== 'needsBody') return notDone(attempt);
      program.noteBodyKnown?.(false);
      const again = attempt.mayResend && attemptOf(services, program, attempt.signal, undefined);
      return again ? send({ ...again, group: attempt.group }) : notDone(attempt);
    }
    default:
      return learn(attempt);
  }
}

function done(
  { services, program, request }: Attempt,
  { ts, result }: Pick<CommittedReply, 'ts' | 'result'>,
): ProgramCommit {
  services.env.counters.txnsOnePhase++;
  program.noteBodyKnown?.(true);
  return { ts, isLocal: request.program === program, result };
}

function notDone({ cancellation }: Attempt): ProgramCommit | undefined {
  if (cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
  return undefined;
}

async function learn(attempt: Attempt): Promise<ProgramCommit | undefined> {
  const { attemptId, anchor } = attempt.request;
  const ts = await learnOutcome(attempt.services, attemptId, anchor);
  return ts === undefined ? notDone(attempt) : done(attempt, { ts });
}

/** Returns the range that contains all keys and spans of the program, if there is one. */
export function rangeOf(
  { router }: Services,
  { keys, spans }: BoundProgram,
): RangeDescriptor | undefined {
  const range = router.find(must(keys[0]));
  return spanHasAll(range, keys) && spans.every((span) => spanCovers(range, span))
    ? range
    : undefined;
}
