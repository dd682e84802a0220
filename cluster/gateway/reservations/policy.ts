/**
 * Decides whether a read takes a reservation, in which mode, and why. This file has no state, and the manual's table is
 * generated from `RULES`. Only the numbers of waits and aborts depend on it, and serializability does not (TXN-22).
 */
import type { Mode } from '../../../base/contention/contention-policy.ts';
import type {
  ReservationMode,
  ReservationReason,
  SiteEvidence,
} from '../../../base/kv/reservations.ts';

/** A statement reserves because of a conflict until it has run this often on a node without meeting another. */
export const QUIET_RUNS = 256;
const USUAL_SHARE = 1 / 2;
/** Two blocks that write under a shared reservation form a cycle, so a smaller share is enough for an exclusive one. */
const OCCASIONAL_SHARE = 1 / 8;
/** Blocks that write less often than this count as read-only. */
const RARE_SHARE = 1 / 32;

/** The reads of one statement in one table. */
export interface ReadFacts {
  /** Set if the transaction reserves all its reads. */
  readonly run: 'rerun' | 'only run' | undefined;
  /** Whether one of its failed runs has written or locked rows of the table. */
  readonly writesTable: boolean;
  /** The mode that the user has set. Undefined outside a block that may write. */
  readonly tableMode: Mode | 'auto' | undefined;
  /** False if the statement locks its rows anyway, or commits in the same message. */
  readonly isPlain: boolean;
  readonly evidence: SiteEvidence | undefined;
}

export interface Choice {
  readonly reason: ReservationReason;
  readonly mode: ReservationMode;
}

interface Rule {
  readonly reason: ReservationReason;
  /** For the manual: when the rule applies, and in which mode it reserves. */
  readonly when: string;
  readonly how: string;
  modeFor(read: ReadFacts): ReservationMode | undefined;
}

export const RULES: readonly Rule[] = [
  {
    reason: 'rerun',
    when: 'The transaction runs again after a conflict, in the same session.',
    how: 'exclusive in the tables that its failed runs wrote, otherwise shared',
    modeFor: ({ run, writesTable }) => (run === 'rerun' ? modeOf(writesTable) : undefined),
  },
  {
    reason: 'only run',
    when: 'The transaction writes, and could not run again.',
    how: 'shared',
    modeFor: ({ run }) => (run === 'only run' ? 'shared' : undefined),
  },
  {
    reason: 'mode',
    when: "The table's mode is set to `reserving`.",
    how: 'exclusive',
    modeFor: ({ tableMode }) => (tableMode === 'reserving' ? 'exclusive' : undefined),
  },
  {
    reason: 'written',
    when: "Half of the statement's recent blocks went on to write what it read.",
    how: 'exclusive',
    modeFor: ({ tableMode, evidence }) =>
      tableMode === 'auto' && (evidence?.followed ?? 0) >= USUAL_SHARE ? 'exclusive' : undefined,
  },
  {
    reason: 'conflicted',
    when: `The statement has met a conflict in its last ${QUIET_RUNS} runs.`,
    how: 'exclusive if an eighth of its blocks write what it read, otherwise shared',
    modeFor: ({ tableMode, evidence }) =>
      tableMode === 'auto' && evidence !== undefined && evidence.conflictRuns > 0
        ? modeOf(evidence.written >= OCCASIONAL_SHARE)
        : undefined,
  },
  {
    reason: 'new',
    when: 'The statement is a plain query, and no block with it has ended yet.',
    how: 'exclusive',
    modeFor: ({ run, tableMode, isPlain, evidence }) =>
      run === undefined && tableMode === 'auto' && isPlain && (evidence?.runs ?? 0) === 0
        ? 'exclusive'
        : undefined,
  },
];

/** The first rule that applies gives the reason. The reservation is exclusive if any of them says so. */
export function chooseReservation(
  read: ReadFacts,
  switches: { isOff(reason: ReservationReason): boolean },
): Choice | undefined {
  let choice: Choice | undefined;
  for (const rule of RULES) {
    const mode = switches.isOff(rule.reason) ? undefined : rule.modeFor(read);
    if (mode !== undefined) choice = { reason: choice?.reason ?? rule.reason, mode };
    if (mode === 'exclusive') break;
  }
  return choice;
}

/** Whether the block of a read may go on to write. One that only reads cannot fail, and so needs no turn (TXN-44). */
export function mayWrite(evidence: SiteEvidence | undefined): boolean {
  return evidence === undefined || evidence.runs === 0 || evidence.writing >= RARE_SHARE;
}

function modeOf(isExclusive: boolean): ReservationMode {
  return isExclusive ? 'exclusive' : 'shared';
}
