/**
 * The fencing tokens that one transaction has passed to `coord.fence`. A token has two effects. The existence check on
 * its row of `coord.locks` lasts until the transaction ends. The permission to write the lock's `fenced_by` tables ends
 * earlier if the call is rolled back.
 */
import type { KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

const TOKENS_MAX = 10_000;

export interface FencingToken {
  readonly lock: string;
  readonly token: bigint;
  /** The row of the grant in `coord.locks`. */
  readonly key: Key;
  readonly table: TableFence;
  /** True if the transaction had written that row itself. The read set then has no existence check for it. */
  readonly isOwnWrite: boolean;
}

/** A token that permits writes. */
export interface AcceptedToken extends FencingToken {
  /** OID of the role that owns the lease. */
  readonly owner: number;
}

export class FencingTokens {
  readonly #checked = new Map<Key, FencingToken>();
  /** In the order of the calls. */
  readonly #accepted: AcceptedToken[] = [];
  readonly #acceptedByLock = new Map<string, AcceptedToken[]>();

  /** The tokens that have an existence check in the read set. */
  checked(): Iterable<FencingToken> {
    return this.#checked.values();
  }

  /** The mark for `rollbackTo`. */
  get count(): number {
    return this.#accepted.length;
  }

  noteChecked(token: FencingToken): void {
    if (!this.#checked.has(token.key)) requireRoom(this.#checked.size);
    this.#checked.set(token.key, token);
  }

  accept(token: AcceptedToken): void {
    requireRoom(this.#accepted.length);
    this.#accepted.push(token);
    this.#acceptedByLock.getOrInsert(token.lock, []).push(token);
  }

  /** Returns the token if it was accepted, and the transaction cannot have deleted its row since. */
  findUntouched(txn: KvTxn, lock: string, token: bigint): AcceptedToken | undefined {
    const found = this.#acceptedByLock.get(lock)?.find((each) => each.token === token);
    return found === undefined || found.isOwnWrite || txn.wrote(found.key) ? undefined : found;
  }

  isAccepted(lock: string, token: bigint): boolean {
    return this.#acceptedByLock.get(lock)?.some((each) => each.token === token) === true;
  }

  /** Whether a token of the lock was accepted, and the transaction has not deleted its row since. */
  permits(txn: KvTxn, lock: string): MaybePromise<boolean> {
    const ofLock = this.#acceptedByLock.get(lock) ?? [];
    if (ofLock.some(({ key, isOwnWrite }) => !isOwnWrite && !txn.wrote(key))) return true;
    return run(hasAnyRow(txn, ofLock));
  }

  rollbackTo(count: number): void {
    for (const { lock } of this.#accepted.splice(count)) {
      const ofLock = this.#acceptedByLock.get(lock);
      ofLock?.pop();
      if (ofLock?.length === 0) this.#acceptedByLock.delete(lock);
    }
  }
}

function* hasAnyRow(txn: KvTxn, tokens: readonly FencingToken[]): Steps<boolean> {
  for (const { key, table } of tokens.toReversed()) {
    if (txn.wrote(key) && (yield* wait(txn.haveRows([key], table)))[0] === true) return true;
  }
  return false;
}

function requireRoom(count: number): void {
  if (count < TOKENS_MAX) return;
  throw new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    `a transaction cannot use more than ${TOKENS_MAX} fencing tokens`,
    { hint: 'Split the work into several transactions.' },
  );
}
