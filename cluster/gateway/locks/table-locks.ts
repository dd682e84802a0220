/** Takes the table locks of one transaction. */
import { must } from '../../../base/assert.ts';
import { TABLES_SPAN, tableSpan } from '../../../base/kv/keyspace.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { byRange, placeSpan } from '../routing/by-range.ts';
import type { TxnLocks } from './txn-locks.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { Key } from '../../../base/span.ts';

type Txn = TxnContext<'router'> & {
  readonly snapshot: Pick<TxnSnapshot, 'ts' | 'read' | 'advance' | 'isPinned'>;
  readonly footprint: Pick<Footprint, 'reads'>;
  movedError(changedKey: Key): Error;
};

export class TableLocks {
  readonly #txn: Txn;
  readonly #locks: TxnLocks;

  constructor(txn: Txn, locks: TxnLocks) {
    this.#txn = txn;
    this.#locks = locks;
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    await this.#txn.snapshot.read();
    // A reader such as pg_dump can go on at its snapshot, where the table still has its older schema.
    const ofReader = this.#txn.snapshot.isPinned ? 'never' : 'if valid';
    await this.lockFences(tableId, options, options.strength === 'key share' ? ofReader : 'always');
    this.#txn.footprint.reads.addTable(tableId);
  }

  /**
   * Locks the table's schema fence in each of its ranges. With strength `update`, this blocks all other writers.
   * `advances` says whether the snapshot moves past a newer fence.
   */
  async lockFences(
    tableId: number,
    options: LockOptions,
    advances: 'always' | 'if valid' | 'never',
  ): Promise<void> {
    await this.#locks.confirmBefore([]);
    await byRange(this.#txn.services.router, [tableSpan(tableId)], placeSpan, async (range) => {
      const reply = await this.#locks.request(range, {
        keys: [],
        fences: [],
        fenceLocks: [tableId],
        options,
      });
      if (reply === undefined) return false;
      const { snapshot } = this.#txn;
      if (advances === 'always' && this.#mayKeepSnapshot(options)) {
        this.#locks.keepGrant(reply.grant, range);
        const key = (await snapshot.advance(reply.hlc))?.key;
        // Only a restart can get past a change of the catalog.
        if (key !== undefined && !isOfTables(key)) throw this.#txn.movedError(key);
      } else if (advances === 'always') await this.#locks.onLocked(range, reply);
      else this.#locks.keepGrant(reply.grant, range);
      if (advances === 'if valid' && reply.newestTs > must(snapshot.ts))
        await snapshot.advance(reply.hlc);
      return true;
    });
  }

  #mayKeepSnapshot({ mayKeepSnapshot }: LockOptions): boolean {
    const { reads } = this.#txn.footprint;
    return mayKeepSnapshot === true && reads.spans().some(({ start }) => isOfTables(start));
  }
}

function isOfTables(key: Key): boolean {
  return key >= TABLES_SPAN.start;
}
