/**
 * The presumed checks of one transaction (TXN-34, TXN-1, base/kv/presumptions.ts). The first commit attempt carries
 * them to the leaders of their keys. A leader only accepts or refuses them, and a refusal says nothing to the client.
 * The checks are then confirmed by ordinary locks and reads, so that an error comes from one snapshot, and the commit
 * starts again.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { TableFence, KvMark, KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Presumption, Presumptions } from '../../../base/kv/presumptions.ts';
import { existenceCheckOf, spanContains } from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Assumptions } from '../commit/assumptions.ts';
import type { Participants } from '../commit/participants.ts';
import type { Refusal } from '../commit/vote.ts';
import { planAccess } from '../access/access-plan.ts';
import { byTable } from '../txn-fences.ts';
import type { TxnContext, SnapshotView } from '../txn.ts';
import type { Values } from '../reads/known-rows.ts';
import type { WriteBuffer } from './write-buffer.ts';
import { threshold } from '../../../base/thresholds.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';

export type PresumingTxn = TxnContext<
  'self' | 'clock' | 'router' | 'commits' | 'nodes' | 'parentLocks' | 'version'
> &
  Pick<KvTxn, 'lock' | 'haveRows'> & {
    readonly snapshot: SnapshotView;
    readonly footprint: { readonly writes: WriteBuffer };
    getStored(keys: readonly Key[], table: TableFence): MaybePromise<Values>;
    waitInCommit(wait: () => Promise<unknown>): Promise<void>;
  };

/** Further checks are made by reading, so that the leader's synchronous step stays short. */
const PRESUMED_MAX = threshold('presumed-checks.PRESUMED_MAX', 500, 1);

export class PresumedChecks implements Presumptions, Assumptions {
  readonly #txn: PresumingTxn;
  #checks: Presumption[] = [];
  /** False after the first refusal, so that every presumed check precedes the ordinary ones of its kind. */
  #isOpen = true;
  /** Resolves to whether the gather of `gatherAhead` has succeeded. */
  #gathering: Promise<boolean> | undefined;
  /** Set for an attempt without a snapshot: the gateway's clock, and whether that has been gathered (TXN-1). */
  #clock: { readonly ts: Timestamp; readonly isGathered: boolean } | undefined;

  constructor(txn: PresumingTxn) {
    this.#txn = txn;
  }

  get isEmpty(): boolean {
    return this.#checks.length === 0;
  }

  tryAdd(checks: readonly Presumption[]): boolean {
    const { writes } = this.#txn.footprint;
    const { parentLocks } = this.#txn.services;
    this.#isOpen &&=
      this.#checks.length + checks.length <= PRESUMED_MAX.value &&
      checks.every(
        ({ key, table, expects }) =>
          expects === 'row' ||
          (writes.get(key) === undefined && !parentLocks.isClosed(table.tableId)),
      );
    if (this.#isOpen) this.#checks.push(...checks);
    return this.#isOpen;
  }

  gatherAhead(): void {
    if (this.#gathering !== undefined || this.#txn.snapshot.ts !== undefined) return;
    const { clock, nodes } = this.#txn.services;
    if (planAccess({ kind: 'presumed', nodeCount: nodes().length }).snapshot === 'request') return;
    const gather = clock.tryGather();
    this.#txn.cancellation.meter?.trace?.watch({ name: 'clock round', detail: 'gather' }, gather);
    this.#gathering = Promise.resolve(gather).then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        return false;
      },
    );
  }

  /** A restarted statement may have a plan that must not presume. */
  rollbackTo({ writeSeq }: KvMark): void {
    this.#isOpen = false;
    if (writeSeq === 0) this.#checks = [];
  }

  /** Confirms the checks if the leaders could not verify them all. */
  async beforeAttempt(): Promise<void> {
    const { snapshot, footprint, services } = this.#txn;
    // Only its write protects an unused key until the decision.
    const isVerifiable = ({ key, expects }: Presumption): boolean =>
      footprint.writes.get(key) !== (expects === 'unused' ? undefined : null);
    if (footprint.writes.isLarge || !this.#checks.every(isVerifiable)) await this.#confirmFirst();
    this.#clock = undefined;
    if (snapshot.ts !== undefined) return;
    const isGathered = (await this.#gathering) === true;
    const ts = services.clock.reading();
    if (ts === undefined) await this.#confirmFirst();
    else this.#clock = { ts, isGathered };
  }

  /** Without checks, nothing is locked, so there is no wait. */
  #confirmFirst(): Promise<void> {
    return this.isEmpty ? this.confirm() : this.#txn.waitInCommit(() => this.confirm());
  }

  /** Each check comes with the schema version that its key was computed with. */
  addTo(participants: Participants): void {
    const clock = this.#clock;
    if (this.isEmpty && clock === undefined) return;
    const unused: Key[] = [];
    for (const { key, table, expects } of this.#checks) {
      // A row that the transaction has put needs no check.
      if (expects === 'row' && this.#txn.footprint.writes.get(key) !== undefined) continue;
      const prepare = participants.at(key);
      const { reads, fences, planned } = prepare;
      if (expects === 'unused') unused.push(key);
      else reads.push(existenceCheckOf(key));
      const { tableId, version } = table;
      if (!fences.includes(tableId)) prepare.fences = fences.concat(tableId);
      if (!planned.some((each) => each.tableId === tableId && each.version === version))
        prepare.planned = planned.concat(table);
    }
    // The commit timestamp is the highest of all, so one gather is enough.
    const gatherer = participants.list.reduce((a, b) =>
      this.#gatherCost(b.range) < this.#gatherCost(a.range) ? b : a,
    );
    for (const { range, prepare } of participants.list) {
      const needsGather = clock?.isGathered === false && range === gatherer.range;
      const ticket = needsGather ? this.#txn.services.commits.ticketFor(range) : undefined;
      prepare.presumed = {
        unused: unused.filter((key) => spanContains(range, key)),
        needsGather,
        ticket,
      };
      if (clock === undefined) continue;
      prepare.readTs = clock.ts;
      if (this.#txn.services.version.current >= SAFE_DEFAULTS_VERSION)
        prepare.rightsTs = this.#txn.options.rights?.verifiedTs;
    }
  }

  mayHaveCaused({ error }: Refusal): boolean {
    return error === undefined && (!this.isEmpty || this.#clock !== undefined);
  }

  async confirm(): Promise<void> {
    await this.check('all');
    await this.#txn.snapshot.read();
  }

  /** The prepare is a gather by itself if this node and the leader are a majority. A local leader starts at once. */
  #gatherCost({ rangeId }: RangeDescriptor): number {
    const { self, router, clock } = this.#txn.services;
    const leader = router.leaderOf(rangeId);
    if (leader === self) return 1;
    return leader !== undefined && clock.isMajorityWith(leader) ? 0.5 : 1.5;
  }

  async check(which: 'unused' | 'all'): Promise<void> {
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
