/**
 * A statement that a client has run in a transaction block. The read set remembers it for each of its reads, so that a
 * serialization conflict can be traced back to it (`ReadConflict.statement`).
 */
import type { TxnStatement } from '../../../base/kv/kv-txn.ts';
import type { ColumnUse } from '../../plan/column-uses.ts';
import type { CurrentUser } from '../state/session-user.ts';
import type { StatementFacts } from '../../../base/kv/reservations.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Key } from '../../../base/span.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Datum } from '../../types/datum.ts';
import type { DrawUses } from '../../plan/draw-uses.ts';

/**
 * The read set keeps a statement until its transaction ends. A longer text is therefore cut, unless its message fits
 * the two limits below. Shortening it by its lists would take too long for every statement, so that waits for a
 * conflict.
 */
const TEXT_MAX = 1024;
const WHOLE_MESSAGE_MAX = 64 * 1024;
const WHOLE_PER_BLOCK_MAX = 512 * 1024;

/** What a statement may see beside older drawn values: the rows as of `ts`, and those of its first locks (TXN-41). */
export interface Horizon {
  readonly ts: Timestamp;
  readonly lockCount: number;
}

export class BlockStatement {
  readonly text: string;
  /** The role that the client acted as when the statement began. */
  readonly user: CurrentUser;
  /** See statement-facts.ts. */
  facts: (StatementFacts & { hasEffects: boolean }) | undefined;
  upcoming: TxnStatement['upcoming'];
  /** See `TxnStatement`. */
  willSeal = false;
  precedesCommit = false;
  isLone = false;
  /** Set while its own plan runs, for the look-ahead. */
  running: { readonly plan: Plan; readonly parameters: readonly Datum[] } | undefined;
  /** What the statement's own plan does with columns (TXN-27). */
  columnUses: readonly ColumnUse[] | undefined;
  /** True if it has run plans, and their only effects were its response and its locks. */
  isPure: boolean | undefined;
  /** The scans of all its plans, including those of its routines. */
  scans: DrawUses['scans'] | undefined;
  /** Set if the statement runs again after a replay that has kept the block's drawn values. */
  horizon: Horizon | undefined;
  /** True once it has parsed a text such as 'now'. That can precede its transaction block and its plan's run. */
  hasTimeLiteral = false;
  /** True if it may depend on rows that it does not lock. */
  readsOtherRows = false;
  /** The tables that it or its routines have read for NOWAIT or SKIP LOCKED, in the open transaction. */
  noWaitTableIds: Set<number> | undefined;
  #mergedScans: Map<number, Key | undefined> | undefined;

  /** The statement lies between `start` and `end` in `source`, the text of the client's message. */
  constructor(
    user: CurrentUser,
    block: { keptTextLength: number } | undefined,
    source: string,
    start = 0,
    end = source.length,
  ) {
    this.user = user;
    if (end - start > TEXT_MAX && source.length <= WHOLE_MESSAGE_MAX) {
      const keptLength = (block?.keptTextLength ?? 0) + source.length;
      if (keptLength <= WHOLE_PER_BLOCK_MAX) {
        if (block !== undefined) block.keptTextLength = keptLength;
        this.text = source.slice(start, end);
        return;
      }
    }
    const text = source.slice(start, Math.min(end, start + TEXT_MAX));
    // A slice keeps its whole source alive, so a piece of a long message is copied.
    this.text = source.length > TEXT_MAX ? Buffer.from(text).toString() : text;
  }

  addScans(added: DrawUses['scans']): void {
    this.scans ??= added;
    if (this.scans === added) return;
    const merged = (this.scans = this.#mergedScans ??= new Map(this.scans));
    for (const [tableId, rowPrefix] of added)
      merged.set(
        tableId,
        merged.has(tableId) && merged.get(tableId) !== rowPrefix ? undefined : rowPrefix,
      );
  }
}
