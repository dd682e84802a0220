/** The interfaces between an online schema change and the copies of its tables. */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import type { PackedRows } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { SessionEnv } from '../session-env.ts';
import type { CheckPorts, CheckReads } from '../tables/table-checks.ts';

export interface CopyPorts extends CheckPorts {
  readonly kv: KvClient;
  readonly clock: SessionEnv['clock'];
  readonly scheduler: SessionEnv['scheduler'];
  /** Returns a function that throws `NeedsOneTransaction` if an expression has used a table or had an effect since. */
  readonly watchSideEffects: () => () => void;
  /** Returns whether an expression has used a value that another session would not have, such as `now()`. */
  readonly dependsOnSession: () => boolean;
}

export interface CopyProgress {
  readonly tableId: number;
  /** The index that is being filled, or 0. */
  readonly indexOid: number;
  readonly phase: 'scanning' | 'writing' | 'indexing' | 'catching up' | 'publishing';
  /** The rows of the table that have been read and written. An index build reads them again. */
  readonly rowCount: number;
  readonly writtenCount: number;
  /** The finished indexes of the table. */
  readonly indexCount: number;
  /** False if the statement only builds indexes. */
  readonly writesRows: boolean;
  readonly tableCount: number;
  readonly finishedTableCount: number;
}

/** How far one copy has been filled. */
export interface FillPlace {
  /** The number of finished stages. The rows are one stage, and so is each secondary index. */
  readonly stage: number;
  /** The first source key that the next stage has not copied. Undefined at its start. */
  readonly next?: Key;
  /** The encoded primary key columns of the last row that the stage has written. */
  readonly last?: string | undefined;
  readonly rowCount: number;
}

/** How far a round of catching up has come: `pass` has handled the changed keys up to and including `last`. */
export interface RoundPlace {
  readonly to: Timestamp;
  readonly pass: 'remove' | 'add';
  readonly last: Key;
}

/** The state from which another gateway can continue. Without `fill` and `round`, the copies match `position`. */
export interface Checkpoint {
  readonly position: Timestamp;
  readonly fill?: { readonly copyNumber: number; readonly place: FillPlace };
  readonly round?: RoundPlace;
}

/** The first pass over a table, at one snapshot. */
export interface Fill {
  /** Reads the live tables at the snapshot. */
  readonly source: CheckReads;
  /** Writes rows of one index, which are not empty. */
  write(rows: PackedRows): Steps<void>;
  /** Waits for the writes so far. The result reads them, and everything else at the snapshot. */
  written(): Steps<CheckReads>;
  /**
   * Records the place if a checkpoint is due. Undefined means that the fill cannot be resumed from here. With
   * `outdatesEarlier`, an earlier checkpoint is replaced at once, because it does not allow for the writes that follow.
   */
  checkpoint(place: FillPlace | undefined, outdatesEarlier?: boolean): Steps<void>;
  /** Deletes what a failed gateway has written into the span after its last checkpoint. */
  deleteLeftovers(span: Span): Steps<void>;
  report(progress: Partial<CopyProgress>): void;
}

/**
 * The indexes that are derived from the live keys of one table. A round of catching up calls `remove` for all changed
 * keys, and then `add` for all of them (SCHEMA-1).
 */
export interface Copy {
  /** The OID of the table that is read. */
  readonly oid: number;
  /** The live keys, in key order. */
  readonly sources: readonly Span[];
  fill(fill: Fill, from: FillPlace): Steps<void>;
  /** Deletes what was derived from the keys, except for rows that `add` will overwrite. */
  remove(txn: KvTxn, keys: readonly Key[], reads: RoundReads): Steps<void>;
  /** Writes what is derived from the keys at the snapshot of `reads.after`. */
  add(txn: KvTxn, keys: readonly Key[], reads: RoundReads): Steps<void>;
}

/** The snapshot that the copy reflects, and the one to which a round moves it. */
export interface RoundReads {
  readonly before: CheckReads;
  readonly after: CheckReads;
}

/** Thrown if the statement cannot run online. It then runs as it would in a transaction block. */
export class NeedsOneTransaction extends Error {
  override readonly name = 'NeedsOneTransaction';
}
