/**
 * Connects a statement of a transaction block to what the node has learned about its reads (contention-tracker.ts).
 *
 * A statement is identified by its fingerprint and those of the two data statements before it in the block. An ORM
 * sends the same `SELECT` for a row that it shows and for one that it changes, and the context often tells them apart.
 * Fingerprints are computed only when a statement reads a table.
 */
import type {
  ConflictRole,
  ReadOutcome,
  ReservationAdvice,
} from '../../../base/kv/read-advisor.ts';
import type { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import type { RowAccess } from '../../catalog/roles/row-access.ts';
import { inheritedRowAccessOf } from '../../catalog/roles/row-access.ts';
import type { NoWaitLocking } from '../../plan/build/build-lock.ts';
import { recordReservationWait } from '../stats/record-conflict.ts';
import type { BlockStatement, PlanAwareAdvisor } from './block-statement.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import type { BlockReplayer } from './block-replayer.ts';
import type { ConflictRecords } from '../stats/record-conflict.ts';
import type { Fingerprint } from './fingerprints.ts';
import type { RunningSession } from './first-runs.ts';
import { reservationRightOf } from './reservation-right.ts';
import type { Settings } from '../settings/settings.ts';
import type { SharedState } from '../node/shared-state.ts';

/** Later statements of a block take no reservations, which bounds the texts that it keeps. */
const STATEMENTS_MAX = 256;
/** A longer statement is identified by its first `HEAD_LENGTH` characters. */
const TEXT_MAX = 8192;
const HEAD_LENGTH = 32;

interface AdvisedSession extends RunningSession {
  readonly shared: ConflictRecords &
    Pick<SharedState, 'catalogCache' | 'kv' | 'firstRuns' | 'fingerprints'>;
  readonly clientPrivileges: RolePrivileges | undefined;
  readonly settings: Settings;
  readonly turn: { readonly isWanted: boolean };
  readonly block:
    | {
        readonly isExplicit: boolean;
        readonly isReadOnly: boolean;
        readonly revision: number | undefined;
        lastAdvisor: StatementAdvisor | undefined;
      }
    | undefined;
  readonly replayer: Pick<BlockReplayer, 'acceptsOffer'> | undefined;
}

/**
 * Gives a statement its advisor, if its reads may take reservations. The statement is `source`, or lies at `place`
 * in it.
 */
export function attachAdvisor(
  ctx: AdvisedSession,
  statement: BlockStatement,
  { dataStatement }: StatementTraits,
  source: string,
  place?: { readonly start: number; readonly end: number },
): void {
  const { block } = ctx;
  if (block?.isExplicit !== true || block.isReadOnly || dataStatement === undefined) return;
  if (block.revision !== undefined) return;
  const { reservationTimeoutMs } = ctx.settings.config;
  const previous = block.lastAdvisor;
  if (reservationTimeoutMs === 0 || (previous?.position ?? 0) >= STATEMENTS_MAX) return;
  let { text } = statement;
  const { start, end } = place ?? { start: 0, end: source.length };
  if (text.length < end - start) {
    text = source.length <= TEXT_MAX ? source.slice(start, end) : headOf(text);
  }
  statement.advisor = block.lastAdvisor = new StatementAdvisor(ctx, statement, text, previous);
  if (dataStatement !== 'query') statement.advisor.noteEffects();
}

/** Keeps only words, because the cut may fall inside a token. */
function headOf(text: string): string {
  return text.slice(0, HEAD_LENGTH).replaceAll(/[^a-z_]/gi, ' ');
}

export class StatementAdvisor implements PlanAwareAdvisor {
  /** The number of the statement among the data statements of its block, from 1. */
  readonly position: number;
  readonly #ctx: AdvisedSession;
  readonly #statement: BlockStatement;
  readonly #text: string;
  readonly #previous: StatementAdvisor | undefined;
  #fingerprint: Fingerprint | undefined;
  #id: string | undefined;
  /** The last result of `#siteOf`. A new string would have to be hashed again. */
  #site: { readonly tableId: number; readonly name: string } | undefined;
  /** The tables in which reads may wait for reservations. Undefined stands for all. */
  #waitingIds: readonly number[] | undefined;
  /** Whether the reads that must not wait may take reservations. */
  #reservesWithoutWait = true;
  #hasEffects = false;

  constructor(
    ctx: AdvisedSession,
    statement: BlockStatement,
    text: string,
    previous: StatementAdvisor | undefined,
  ) {
    this.position = (previous?.position ?? 0) + 1;
    this.#ctx = ctx;
    this.#statement = statement;
    this.#text = text;
    this.#previous = previous;
  }

  exempt(locking?: NoWaitLocking): void {
    this.#waitingIds = locking?.otherTableIds.filter((id) => this.#mayWait(id)) ?? [];
    // If workers that share the rows of a scan all reserved them, their commits would wait for each other.
    if (locking?.sharesRows !== false) this.#reservesWithoutWait = false;
  }

  #mayWait(tableId: number): boolean {
    return this.#waitingIds?.includes(tableId) !== false;
  }

  #mayReserve(tableId: number): boolean {
    return this.#reservesWithoutWait || this.#mayWait(tableId);
  }

  noteEffects(): void {
    this.#hasEffects = true;
  }

  offerReplay(conflict: ReadConflict): boolean {
    if (this.#hasEffects || this.#ownFingerprint().isLocking) return false;
    return this.#ctx.replayer?.acceptsOffer(conflict) === true;
  }

  noteStart(tableId: number): Promise<void> | undefined {
    const ctx = this.#ctx;
    if (!this.#mayWait(tableId) || ctx.turn.isWanted) return undefined;
    if (this.#ownFingerprint().isLocking || ctx.block?.isReadOnly !== false) return undefined;
    if (this.adviceFor(tableId)?.mode === 'exclusive') return undefined;
    const { reservationTimeoutMs } = ctx.settings.config;
    // The waiters may be about to write any row of the table.
    const mayBeFirst = (): boolean => this.#accessTo(tableId) === 'all';
    return ctx.shared.firstRuns.enter(this.#siteOf(tableId), ctx, reservationTimeoutMs, mayBeFirst);
  }

  adviceFor(tableId: number): ReservationAdvice | undefined {
    if (!this.#mayReserve(tableId)) return undefined;
    const { shared, block } = this.#ctx;
    if (!shared.kv.contention.hasTable(tableId) || block?.isReadOnly !== false) return undefined;
    const isNoWait = !this.#mayWait(tableId);
    const isLocking = isNoWait || this.#ownFingerprint().isLocking;
    const mode = shared.kv.contention.reservationOf(this.#idInContext(), tableId, isLocking);
    return mode && this.#adviceOf(tableId, mode, isNoWait);
  }

  adviceForMiss(tableId: number): ReservationAdvice | undefined {
    const { shared, block } = this.#ctx;
    if (!this.#mayWait(tableId) || block?.isReadOnly !== false) return undefined;
    if (!shared.kv.contention.reservesMissedKey(this.#idInContext(), tableId)) return undefined;
    return this.#adviceOf(tableId, 'exclusive', false);
  }

  noteMissEnd(tableId: number, isWritten: boolean): void {
    this.#ctx.shared.kv.contention.noteMissEnd(this.#idInContext(), tableId, isWritten);
  }

  #adviceOf(
    tableId: number,
    mode: ReservationAdvice['mode'] | 'table',
    isNoWait: boolean,
  ): ReservationAdvice | undefined {
    const right = reservationRightOf(this.#ctx, tableId);
    if (right === undefined) return undefined;
    const { policyRole } = right;
    const isWholeTable = mode === 'table' && policyRole === undefined;
    const timeoutMs = this.#ctx.settings.config.reservationTimeoutMs;
    return {
      mode: mode === 'table' ? 'exclusive' : mode,
      isWholeTable,
      isNoWait,
      timeoutMs,
      policyRole,
    };
  }

  /** The client's own access counts, even if a view or a SECURITY DEFINER function reads the table for it. */
  #accessTo(tableId: number): RowAccess {
    const { clientPrivileges, shared } = this.#ctx;
    if (clientPrivileges === undefined) return 'all';
    return inheritedRowAccessOf(
      shared.catalogCache.oidOf(tableId),
      clientPrivileges,
      shared.catalogCache,
    );
  }

  noteWrite(tableId: number): void {
    if (this.#mayWait(tableId)) this.#learn(tableId, 'write');
  }

  noteConflict(tableId: number, role: ConflictRole): void {
    if (!this.#mayReserve(tableId)) return;
    // Evidence of `order` makes other roles reserve the whole table too.
    if (role !== 'order' || this.#accessTo(tableId) === 'all') this.#learn(tableId, role);
    this.#ctx.shared.kv.contention.noteContention(tableId);
  }

  noteWait(tableId: number): void {
    this.#ctx.shared.kv.contention.noteContention(tableId);
    recordReservationWait(this.#ctx.shared, this.#statement, tableId);
  }

  noteEnd(tableId: number, outcome: ReadOutcome | undefined): void {
    const { kv, firstRuns } = this.#ctx.shared;
    if (outcome !== undefined && kv.contention.hasTable(tableId)) {
      kv.contention.noteReadEnd(this.#idInContext(), tableId, outcome);
    }
    if (!this.#ownFingerprint().isLocking) firstRuns.leave(this.#siteOf(tableId), this.#ctx);
  }

  #siteOf(tableId: number): string {
    if (this.#site?.tableId !== tableId)
      this.#site = { tableId, name: `${tableId} ${this.#idInContext()}` };
    return this.#site.name;
  }

  #learn(tableId: number, evidence: 'write' | ConflictRole): void {
    this.#ctx.shared.kv.contention.learn(this.#idInContext(), tableId, evidence);
  }

  #ownFingerprint(): Fingerprint {
    return (this.#fingerprint ??= this.#ctx.shared.fingerprints.of(this.#text));
  }

  #idInContext(): string {
    if (this.#id !== undefined) return this.#id;
    let { id } = this.#ownFingerprint();
    for (
      let each = this.#previous;
      each && each.position >= this.position - 2;
      each = each.#previous
    )
      id += each.#ownFingerprint().id;
    return (this.#id = id);
  }
}
