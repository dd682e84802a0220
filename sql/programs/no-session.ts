/**
 * The evaluation context of a statement that runs without its session, on another node or at a later time
 * (TXN-34). Such a statement may use only its parameters and its `ProgramClock`, so any access to other
 * session state throws.
 */
import { FOLD_CONTEXT, noSession } from '../compile/fold-context.ts';
import type { EvalContext, Offloader } from '../functions/eval-context.ts';
import type { TimeZone } from '../types/zones/time-zone.ts';

/** Unlike constant folding, such a statement must not see default settings or empty names, so every member throws. */
export const NO_SESSION = {} as EvalContext;
for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(FOLD_CONTEXT)))
  Object.defineProperty(NO_SESSION, name, value === noSession ? { value } : { get: noSession });

/**
 * Returns an evaluation context for work that the gateway repeats if it fails at a leader. A call that has to be
 * offloaded to a worker fails the work, because only the gateway has the settings that a worker needs.
 */
export function leaderContext(pace?: Pick<Offloader, 'yieldIfDue'>): EvalContext {
  const offloader: Offloader = {
    yieldIfDue: () => pace?.yieldIfDue(),
    hasOffloaded: () => false,
    call: noSession,
  };
  return Object.create(NO_SESSION, { offloader: { value: offloader } }) as EvalContext;
}

/** Returns a context that has only these members, and refuses to offload a call. */
export function restrictedContext(members: Partial<EvalContext>): EvalContext {
  return Object.setPrototypeOf(
    { ...members, offloader: REFUSING_OFFLOADER },
    NO_SESSION,
  ) as EvalContext;
}

/** The session state that a row program takes along, for `now()` and the other date and time functions. */
export type ProgramClock = Pick<EvalContext, 'transactionMicros' | 'statementMicros' | 'timeZone'>;

class ClockContext implements ProgramClock {
  // Class fields are own properties, so they hide the getters of `NO_SESSION`.
  readonly transactionMicros: bigint;
  readonly statementMicros: bigint;
  readonly timeZone: TimeZone;
  readonly offloader: Offloader | undefined;

  constructor(clock: ProgramClock, offloader: Offloader | undefined) {
    this.transactionMicros = clock.transactionMicros;
    this.statementMicros = clock.statementMicros;
    this.timeZone = clock.timeZone;
    this.offloader = offloader;
  }
}
Object.setPrototypeOf(ClockContext.prototype, NO_SESSION);

const REFUSING_OFFLOADER = leaderContext().offloader;

/**
 * Returns the evaluation context of a row program, with a copy of `clock`. If sessions offload costly calls, such a
 * call fails the program.
 */
export function programContext(clock: ProgramClock, offloads: boolean): EvalContext {
  return new ClockContext(
    clock,
    offloads ? REFUSING_OFFLOADER : undefined,
  ) as ProgramClock as EvalContext;
}
