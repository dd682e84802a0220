/**
 * The presumed checks of one transaction (TXN-35, TXN-36, base/kv/presumptions.ts). The first commit attempt carries
 * them to the leaders of their keys. A leader only accepts or refuses them, and a refusal says nothing to the client.
 * The checks are then confirmed by ordinary locks and reads, so that an error comes from one snapshot, and the commit
 * starts again.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { KvTxn, TableFence } from '../../../base/kv/kv-client.ts';
import type { Presumption, Presumptions } from '../../../base/kv/presumptions.ts';
import type { WriteBuffer } from './write-buffer.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { TxnServices } from '../txn-services.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { PresumedCommit } from '../commit/participants.ts';

/** Further checks are made by reading, so that the leader's synchronous step stays short. */
const PRESUMED_MAX = 500;

interface PresumingTxn extends Pick<KvTxn, 'lock' | 'haveRows'> {
  readonly writes: WriteBuffer;
  readonly snapshotTs: Timestamp | undefined;
  getStored(
    keys: readonly Key[],
    table: TableFence,
  ): MaybePromise<readonly (Uint8Array | undefined)[]>;
}

export class PresumedChecks implements Presumptions {
  readonly #services: TxnServices;
  readonly #txn: PresumingTxn;
  #checks: Presumption[] = [];
  /** False after the first refusal, so that every presumed check precedes the ordinary ones of its kind. */
  #isOpen = true;
  /** Resolves to whether the gather of `gatherAhead` has succeeded. */
  #gathering: Promise<boolean> | undefined;

  constructor(services: TxnServices, txn: PresumingTxn) {
    this.#services = services;
    this.#txn = txn;
  }

  get isEmpty(): boolean {
    return this.#checks.length === 0;
  }

  tryAdd(checks: readonly Presumption[]): boolean {
    const { writes } = this.#txn;
    this.#isOpen &&=
      this.#checks.length + checks.length <= PRESUMED_MAX &&
      checks.every(({ key, expects }) => expects === 'row' || writes.get(key) === undefined);
    if (this.#isOpen) this.#checks.push(...checks);
    return this.#isOpen;
  }

  gatherAhead(): void {
    if (this.#gathering !== undefined || this.#txn.snapshotTs !== undefined) return;
    const { clock, nodes } = this.#services;
    // Any two of three nodes are a majority, so a remote prepare will be a gather by itself.
    if (nodes().length <= 3) return;
    this.#gathering = Promise.resolve(clock.tryGather()).then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        return false;
      },
    );
  }

  /**
   * Called when the writes after number `seq` are dropped. A restarted statement may have a plan that must not presume.
   */
  rollbackTo(seq: number): void {
    this.#isOpen = false;
    if (seq === 0) this.#checks = [];
  }

  /** Returns what the first commit attempt needs, or undefined if the leaders cannot verify all the checks. */
  async forCommit(): Promise<PresumedCommit | undefined> {
    const { writes, snapshotTs } = this.#txn;
    if (writes.isLarge) return undefined;
    const checks: Presumption[] = [];
    for (const check of this.#checks) {
      const own = writes.get(check.key);
      // Only its write protects an unused key until the decision. A row that the transaction has put needs no check.
      if (check.expects === 'unused' ? own === undefined : own === null) return undefined;
      if (check.expects === 'unused' || own === undefined) checks.push(check);
    }
    if (snapshotTs !== undefined) return { checks, readTs: snapshotTs, gatherCost: undefined };
    const isGathered = (await this.#gathering) === true;
    const readTs = this.#services.clock.reading();
    const gatherCost = isGathered ? undefined : (range: RangeDescriptor) => this.#gatherCost(range);
    return readTs === undefined ? undefined : { checks, readTs, gatherCost };
  }

  /** The prepare is a gather by itself if this node and the leader are a majority. A local leader starts at once. */
  #gatherCost({ rangeId }: RangeDescriptor): number {
    const { self, router, clock } = this.#services;
    const leader = router.leaderOf(rangeId);
    if (leader === self) return 1;
    return leader !== undefined && clock.isMajorityWith(leader) ? 0.5 : 1.5;
  }

  async confirm(which: 'unused' | 'all'): Promise<void> {
    const txn = this.#txn;
    const unused = this.#checks.filter(({ expects }) => expects === 'unused');
    const rows = this.#checks.filter(({ expects }) => expects === 'row');
    this.#isOpen = false;
    // A lock may move the snapshot, so all locks precede the reads.
    for (const { keys, first } of byTable(unused.filter(({ lock }) => lock !== undefined))) {
      if (first.lock !== undefined) await txn.lock(keys.sort(), first.table, first.lock);
    }
    await throwFirstWrong(unused, async (keys, table) =>
      (await txn.getStored(keys, table)).map((value) => value === undefined),
    );
    this.#checks = rows;
    if (which === 'unused') return;
    await throwFirstWrong(rows, (keys, table) => txn.haveRows(keys, table));
    this.#checks = [];
  }
}

async function throwFirstWrong(
  checks: readonly Presumption[],
  areRight: (keys: readonly Key[], table: TableFence) => MaybePromise<readonly boolean[]>,
): Promise<void> {
  const wrong = new Set<Key>();
  for (const { keys, first } of byTable(checks)) {
    const results = await areRight(keys, first.table);
    for (const [i, key] of keys.entries()) if (results[i] !== true) wrong.add(key);
  }
  const failed = checks.filter(({ key }) => wrong.has(key));
  const first = failed.find(({ isDeferred }) => isDeferred !== true) ?? failed[0];
  if (first !== undefined) throw first.failure();
}

function byTable(checks: readonly Presumption[]): Iterable<{ keys: Key[]; first: Presumption }> {
  const groups = new Map<string, { keys: Key[]; first: Presumption }>();
  for (const check of checks) {
    const name = `${check.table.tableId} ${check.table.version}`;
    const group = groups.get(name);
    if (group === undefined) groups.set(name, { keys: [check.key], first: check });
    else group.keys.push(check.key);
  }
  return groups.values();
}
