/**
 * The evaluation context of a statement that runs without its session, on another node or at a later time
 * (TXN-17). Such a statement may use only its parameters and its `ProgramClock`, so any access to other
 * session state throws.
 */
import type { Addresses } from '../functions/system/socket-address.ts';
import { internalError } from '../errors/sql-error.ts';
import type {
  AdvisoryHooks,
  NotificationHooks,
  SequenceHooks,
} from '../functions/session-hooks.ts';
import type { CatalogLookups } from '../functions/catalog-lookups.ts';
import type { EvalContext, Offloader } from '../functions/eval-context.ts';
import type { TimeZone } from '../types/zones/time-zone.ts';

export function noSession(): never {
  throw internalError('a statement that runs without a session tried to use one');
}

export const NO_SESSION: EvalContext = {
  get timeZone(): TimeZone {
    return noSession();
  },
  get dateStyle(): 'ISO' {
    return noSession();
  },
  get dateOrder(): 'MDY' {
    return noSession();
  },
  get intervalStyle(): 'postgres' {
    return noSession();
  },
  get extraFloatDigits(): number {
    return noSession();
  },
  get byteaOutput(): 'hex' {
    return noSession();
  },
  get objectNames(): CatalogLookups {
    return noSession();
  },
  get statementMicros(): bigint {
    return noSession();
  },
  get serverStartMicros(): bigint {
    return noSession();
  },
  get transactionMicros(): bigint {
    return noSession();
  },
  get currentUser(): string {
    return noSession();
  },
  get userPrivileges(): never {
    return noSession();
  },
  get sessionUser(): string {
    return noSession();
  },
  get listedDatabase(): string {
    return noSession();
  },
  get database(): string {
    return noSession();
  },
  get currentSchemas(): readonly string[] {
    return noSession();
  },
  get queryText(): string {
    return noSession();
  },
  get backendPid(): number {
    return noSession();
  },
  get addresses(): Addresses {
    return noSession();
  },
  get versionText(): string {
    return noSession();
  },
  get sequences(): SequenceHooks {
    return noSession();
  },
  get notifications(): NotificationHooks {
    return noSession();
  },
  get advisory(): AdvisoryHooks {
    return noSession();
  },
  get slots(): never {
    return noSession();
  },
  clockMicros: noSession,
  followerReadMicros: noSession,
  clusterMicros: noSession,
  random: noSession,
  seedRandom: noSession,
  randomBytes: noSession,
  sameRandomBytes: noSession,
  setting: noSession,
  settingFlags: noSession,
  transactionNumber: noSession,
  isTransactionNumbered: noSession,
  exportSnapshot: noSession,
  ctids: { ctidOf: noSession, keyOf: noSession, requireOrdered: noSession },
  changeSetting: noSession,
  signalBackend: noSession,
  reloadRules: noSession,
  bytesIn: noSession,
  serverRows: noSession,
  currentRow: noSession,
  inSteps: noSession,
  blockingPids: noSession,
  sleep: noSession,
  callRoutine: noSession,
  triggerDepth: noSession,
  withQueries: noSession,
};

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
