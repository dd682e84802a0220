/**
 * Row programs as the key-value layer sees them. A row program is a write that needs only a few keys, such as an
 * update by primary key or an etcd transaction. It can run at the leader of its keys and commit in one request
 * (`KvClient.runAtLeader`), or run as part of its transaction's commit (`KvTxn.tryDefer`).
 */
import type { NodeId } from '../ids.ts';
import type { MaybePromise } from '../maybe-promise.ts';
import type { Key, Span } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import type { KvTxn, TableFence } from './kv-txn.ts';

/**
 * What a row program may do: read, lock, check and write single keys. At a leader, a call that would have to wait
 * throws a `KvError`, and the leader later runs the program again from the start.
 */
export type RowTxn = Pick<
  KvTxn,
  | 'getMany'
  | 'getVersions'
  | 'lock'
  | 'haveRows'
  | 'lockConstraintKeys'
  | 'prefetch'
  | 'put'
  | 'delete'
  | 'presumptions'
>;

/** A row program together with its arguments. */
export interface BoundProgram {
  /** The keys that are known before the program runs. There is at least one. */
  readonly keys: readonly Key[];
  /** The spans in which the program is expected to need further keys, which depend on what it reads. */
  readonly spans: readonly Span[];
  /** How long to wait for row locks. 0 means no limit. */
  readonly lockTimeoutMs: number;
  /** `RightsCheck.verifiedTs` of the caller. A leader with a higher revocation mark refuses the program. */
  readonly rightsTs?: Timestamp | undefined;
  /**
   * Runs the program, which may happen several times. Returns false if it fails or changes nothing. Errors of `txn` may
   * be passed on. A leader accepts only a run that completes without a promise.
   */
  run(txn: RowTxn): MaybePromise<boolean>;
  /** Encodes the program for the `ProgramRunner` of a leader. Returns undefined if it cannot run on that node. */
  encode(leader: NodeId | undefined): Uint8Array | undefined;
  /** Reports whether the leader has the program's body. `encode` omits the body for a leader that has it. */
  noteBodyKnown?(isKnown: boolean): void;
}

/** An update of the one row `keys[0]`, which writes no other key. */
export interface DeferrableProgram extends BoundProgram {
  readonly table: TableFence;
  /** Returns true if the program would succeed and change a row that has this value. */
  wouldChange(value: Uint8Array): boolean;
  /**
   * Returns the row that the program would write in place of `value`. Returns undefined unless it is certain to succeed
   * after any other programs for which this method has returned a row.
   */
  tryIncrement(value: Uint8Array): Uint8Array | undefined;
}

export interface ProgramCommit {
  readonly ts: Timestamp;
  /** True if the program ran on this node. Its latest run is then the one that has committed. */
  readonly isLocal: boolean;
  /** The result from another node. The log does not contain it, so it is missing if the reply was lost. */
  readonly result?: Uint8Array | undefined;
}

/**
 * Runs a program that another node has encoded. It returns what `BoundProgram.run` does, or one of these:
 *
 * - the program's encoded result, instead of true;
 * - `'needs body'`, if the program was sent without its body and the node does not have it;
 * - a promise, if the program has not started because something must be loaded first. It never rejects.
 */
export type ProgramRunner = (
  program: Uint8Array,
  txn: RowTxn,
) => boolean | Uint8Array | 'needs body' | Promise<void>;

/** The first byte of an encoded program. */
export const PROGRAM_TAG = { effects: 0, etcd: 1, change: 2, notify: 3 } as const;
