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
import type { NoWaitLocking } from '../../plan/build/build-lock.ts';
import { recordReservationWait } from '../stats/record-conflict.ts';
import type { BlockStatement, PlanAwareAdvisor } from './block-statement.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import type { BlockReplayer } from './block-replayer.ts';
import type { ConflictRecords } from '../stats/record-conflict.ts';
import type { Fingerprint } from './fingerprints.ts';
import { reservationRightOf } from './reservation-right.ts';
import type { Settings } from '../settings/settings.ts';
import type { SharedState } from '../node/shared-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Later statements of a block take no reservations, which bounds the texts that it keeps. */
const STATEMENTS_MAX = threshold('statement-advisor.STATEMENTS_MAX', 256, 1);
/** A longer statement is identified by its first `HEAD_LENGTH` characters. */
const TEXT_MAX = threshold('statement-advisor.TEXT_MAX', 8192, 16);
const HEAD_LENGTH = threshold('statement-advisor.HEAD_LENGTH', 32, 4);
const COMMITTING = /;\s*(?:commit|end)[\s;]*$/i;

interface AdvisedSession {
  readonly shared: ConflictRecords &
    Pick<SharedState, 'catalogCache' | 'kv' | 'firstRuns' | 'fingerprints'>;
  readonly clientPrivileges: RolePrivileges | undefined;
  readonly settings: Settings;
  readonly turn: { readonly isWanted: boolean };
  readonly block:
    | {
        readonly isExplicit: boolean;
        readonly isReadOnly: boolean;
        readonly startMs: number;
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
  if (reservationTimeoutMs === 0 || (previous?.position ?? 0) >= STATEMENTS_MAX.value) return;
  let { text } = statement;
  const { start, end } = place ?? { start: 0, end: source.length };
  if (text.length < end - start) {
    text = source.length <= TEXT_MAX.value ? source.slice(start, end) : headOf(text);
  }
  statement.advisor = block.lastAdvisor = new StatementAdvisor(ctx, statement, text, previous);
  block.lastAdvisor.endsWithMessage =
    end < source.length && COMMITTING.test(source.slice(-HEAD_LENGTH.value));
  if (dataStatement !== 'query') statement.advisor.noteEffects();
}

/** Keeps only words, because the cut may fall inside a token. */
function headOf(text: string): string {
  return text.slice(0, HEAD_LENGTH.value).replaceAll(/[^a-z_]/gi, ' ');
}

export class StatementAdvisor implements PlanAwareAdvisor {
  /** The number of the statement among the data statements of its block, from 1. */
  readonly position: number;
  /** True if the statement's message also commits. The client cannot have used its result, so it needs no trial. */
  endsWithMessage = false;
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
  /** The statement's block, if it has taken a trial. The session may have left it when the transaction ends. */
  #trialBlock: object | undefined;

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

  adviceForTrial(tableId: number): ReservationAdvice | undefined {
    if (this.endsWithMessage || this.#ownFingerprint().isLocking) return undefined;
    const { shared, block } = this.#ctx;
    if (
      block === undefined ||
      !shared.firstRuns.needsTrial(this.#siteOf(tableId), tableId, block.startMs)
    )
      return undefined;
    if (!this.mayQueue(tableId) || this.adviceFor(tableId)?.mode === 'exclusive') return undefined;
    const advice = this.#adviceOf(tableId, 'trial', false);
    if (advice === undefined) return undefined;
    this.#trialBlock = block;
    shared.firstRuns.noteBegin(this.#siteOf(tableId), block);
    return advice;
  }

  hasRival(): boolean {
    const { shared, block } = this.#ctx;
    return block !== undefined && shared.firstRuns.hasRival(block);
  }

  adviceForQueue(tableId: number, queueId: number): ReservationAdvice | undefined {
    if (!this.mayQueue(tableId) || !this.mayHeat(tableId) || !this.#seesAllRows(queueId))
      return undefined;
    if (this.isReadOnly(tableId)) return undefined;
    if (!this.#ctx.shared.kv.contention.queuesForHotRows(this.#idInContext(), tableId))
      return undefined;
    return this.#adviceOf(tableId, 'exclusive', false);
  }

  /** A block that takes turns is already alone. */
  mayQueue(tableId: number): boolean {
    const { turn, block, shared } = this.#ctx;
    if (turn.isWanted || block?.isReadOnly !== false) return false;
    return this.#mayWait(tableId) && shared.kv.contention.isAutomatic(tableId);
  }

  isReadOnly(tableId: number): boolean {
    return this.#ctx.shared.firstRuns.isReadOnly(this.#siteOf(tableId));
  }

  mayHeat(tableId: number): boolean {
    const { contention } = this.#ctx.shared.kv;
    return (
      !contention.isOff('order') && contention.isAutomatic(tableId) && this.#seesAllRows(tableId)
    );
  }

  /** The common key of hot rows delays the writers of all of them, so it is not for a role that may see only some. */
  #seesAllRows(tableId: number): boolean {
    const right = reservationRightOf(this.#ctx, tableId);
    return right !== undefined && right.policyRole === undefined;
  }

  trustsQueue(tableId: number): boolean {
    return this.#ctx.shared.kv.contention.trustsQueue(this.#idInContext(), tableId);
  }

  noteOutsider(tableId: number): void {
    this.#ctx.shared.kv.contention.noteOutsider(tableId, this.#idInContext());
  }

  noteHotEnd(tableId: number, isCyclic: boolean): void {
    this.#ctx.shared.kv.contention.noteHotEnd(this.#idInContext(), tableId, isCyclic);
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
    mode: ReservationAdvice['mode'],
    isNoWait: boolean,
  ): ReservationAdvice | undefined {
    const right = reservationRightOf(this.#ctx, tableId);
    if (right === undefined) return undefined;
    const { shared, settings } = this.#ctx;
    const isGuess =
      mode === 'shared' && !shared.kv.contention.hasSite(this.#idInContext(), tableId);
    if (isGuess && this.isReadOnly(tableId)) return undefined;
    const timeoutMs = settings.config.reservationTimeoutMs;
    return { mode, isGuess, isNoWait, timeoutMs, policyRole: right.policyRole };
  }

  noteWrite(tableId: number): void {
    if (this.#mayWait(tableId)) this.#learn(tableId, 'write');
  }

  noteConflict(tableId: number, role: ConflictRole): void {
    if (!this.#mayReserve(tableId)) return;
    this.#learn(tableId, role);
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
    if (this.#ownFingerprint().isLocking) return;
    if (outcome === 'written' && this.#leavesEndToRival(tableId)) return;
    firstRuns.noteEnd(this.#siteOf(tableId), outcome === 'read only');
  }

  /** A scan of the block's own writes learns to reserve only after a wait, and the first block has not waited. */
  #leavesEndToRival(tableId: number): boolean {
    if (this.#trialBlock === undefined) return false;
    const { kv, firstRuns } = this.#ctx.shared;
    if (kv.contention.reservationOf(this.#idInContext(), tableId) === 'exclusive') return false;
    return firstRuns.leaveEndToRival(this.#siteOf(tableId), this.#trialBlock);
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
