/**
 * A name that a session holds (`KvHold`). Whoever wants one first takes its place in the lock table of the name's range,
 * which knows whose turn it is and finds deadlocks; then it writes down that it has the name (hold-records.ts), which
 * counts. When a leader dies its lock table is lost and the records are not:
 *
 *   1. B, next in the queue or new at the next leader, gets A's place in the lock table, and meets A's record.
 *   2. B gives the place back, and asks A's node. If A is gone, B removes the record and goes on.
 *   3. If not, A takes its place again, and B waits behind it as before.
 */
import { cancellationOf } from '../../../src/base/cancellation.ts';
import type { TxnId } from '../../../src/base/ids.ts';
import type { Key } from '../../../src/base/span.ts';
import { reached } from '../../../src/base/probe.ts';
import { TS_ZERO } from '../../../src/base/timestamp.ts';
import type { HoldOptions, HoldStrength, HoldWait, KvHold } from '../../../src/kv/kv-hold.ts';
import { KvError } from '../../../src/kv/kv-errors.ts';
import { Grants } from './grants.ts';
import type { HoldRecords } from './hold-records.ts';
import { holdKey } from './hold-records.ts';
import type { HoldWatch } from './hold-watch.ts';
import { cutOff } from './hold-watch.ts';
import { LockAsker } from './lock-asker.ts';
import { unlock } from './unlock.ts';
import type { TxnServices } from '../txn-services.ts';
import { MOVED_PAUSE_MS } from '../txn-services.ts';

/** Before it is looked again whether a holder that has lost its place has taken it. */
const AGAIN_MS = 100;
/** Whoever has lost its place waits for it no longer than this: it will be asked again. */
const RETURN_MS = 5000;

export interface HoldServices {
  readonly services: TxnServices;
  readonly records: HoldRecords;
  readonly watch: HoldWatch;
}

export class ClusterHold implements KvHold {
  readonly #txnId: TxnId;
  readonly #name: string;
  readonly #key: Key;
  readonly #options: HoldOptions;
  readonly #services: TxnServices;
  readonly #records: HoldRecords;
  readonly #watch: HoldWatch;
  readonly #grants: Grants;
  /** What is written down. */
  readonly #held = new Set<HoldStrength>();
  #acquiring: Promise<unknown> | undefined;
  #isReturning = false;
  #isOver = false;

  constructor({ services, records, watch }: HoldServices, name: string, options: HoldOptions) {
    this.#services = services;
    this.#records = records;
    this.#watch = watch;
    this.#txnId = services.ids.next() as string as TxnId;
    this.#name = name;
    this.#key = holdKey(name);
    this.#options = options;
    this.#grants = new Grants(options.group);
  }

  acquire(strength: HoldStrength, how: HoldWait): Promise<void> {
    const acquiring = this.#acquire(strength, how);
    this.#acquiring = acquiring.catch(() => undefined);
    return acquiring;
  }

  async #acquire(strength: HoldStrength, how: HoldWait): Promise<void> {
    const { clock, scheduler } = this.#services.env;
    const endMs = how.timeoutMs > 0 ? clock.monotonicMs() + how.timeoutMs : Infinity;
    await this.#enter();
    for (;;) {
      const leftMs = endMs === Infinity ? 0 : Math.max(1, endMs - clock.monotonicMs());
      await this.#queue(strength, { ...how, timeoutMs: leftMs });
      const rivals = await this.#claim(strength);
      if (rivals.length === 0) return;
      reached('hold: met the record of one that had lost its place');
      await this.#giveUpPlace();
      const areGone = await Promise.all(rivals.map(({ txnId }) => this.#watch.isGone(txnId)));
      const gone = rivals.filter((_, i) => areGone[i] === true);
      if (gone.length > 0) await this.#records.remove(gone);
      if (gone.length === rivals.length) continue;
      if (how.wait === 'nowait') throw notAvailable();
      if (clock.monotonicMs() >= endMs) throw timedOut();
      await scheduler.sleep(AGAIN_MS);
      if (how.signal.aborted) throw new KvError('cancelled', 'cancelled');
    }
  }

  async #enter(): Promise<void> {
    if (this.#watch.has(this.#txnId)) return;
    await this.#watch.enter(this.#txnId, {
      onLost: () => this.#options.onLost(),
      onMissed: () => void this.#return(),
    });
  }

  async #claim(strength: HoldStrength): ReturnType<HoldRecords['claim']> {
    const { processId } = this.#options;
    const claim = { name: this.#name, txnId: this.#txnId, strength, processId };
    const isNew = !this.#held.has(strength);
    // NB: before it is known: what is not answered may be there.
    this.#held.add(strength);
    const rivals = await this.#records.claim(claim);
    if (rivals.length > 0 && isNew) this.#held.delete(strength);
    if (!this.#watch.has(this.#txnId)) throw cutOff();
    return rivals;
  }

  /** Waits for its turn in the lock table. What was held there before a failure still is. */
  async #queue(strength: HoldStrength, { wait, timeoutMs, signal }: HoldWait): Promise<void> {
    const { router, env } = this.#services;
    const cancellation = cancellationOf(signal);
    const asker = new LockAsker(this.#services, {
      txnId: this.#txnId,
      grants: this.#grants,
      cancellation: () => cancellation,
      live: () => {
        if (this.#isOver) throw new KvError('cancelled', 'the lock was released');
      },
      onLost: () => undefined,
      snapshot: () => TS_ZERO,
      readsIn: () => [],
      check: () => undefined,
    });
    const before = this.#grants.count;
    try {
      for (;;) {
        const options = { strength, wait, timeoutMs };
        const wanted = { keys: [this.#key], fences: [], options };
        const answer = await asker.lock(router.find(this.#key), wanted);
        if (answer !== undefined) return;
        await env.scheduler.sleep(MOVED_PAUSE_MS);
      }
    } catch (error) {
      this.#grants.giveUpSince(before, router, this.#txnId);
      throw error;
    }
  }

  /** Somebody has its place: takes it again. */
  async #return(): Promise<void> {
    const strength = this.#held.has('update') ? 'update' : 'share';
    if (this.#isReturning || this.#isOver || !this.#held.has(strength)) return;
    this.#isReturning = true;
    const { signal } = new AbortController();
    await this.#queue(strength, { wait: 'block', timeoutMs: RETURN_MS, signal }).catch(() => 0);
    this.#isReturning = false;
    if (this.#wasReleased()) await this.#giveUpPlace();
  }

  #wasReleased(): boolean {
    return this.#isOver;
  }

  async #giveUpPlace(): Promise<void> {
    const { router, census } = this.#services;
    if (this.#grants.release(router, this.#txnId, true)) census.leave(this.#txnId);
    await this.#grants.whenUnlocked();
  }

  async weaken(): Promise<void> {
    if (!this.#held.has('share')) await this.#claim('share');
    await this.#forget('update');
    const { router } = this.#services;
    const weakened = [{ key: this.#key, strength: 'share' }] as const;
    await unlock(router, this.#txnId, { keys: [], weakened, fences: [], spans: [] });
  }

  async release(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    await this.#acquiring;
    for (const strength of [...this.#held]) {
      // Who meets what could not be removed is told that its holder is gone.
      await this.#forget(strength).catch((error: unknown) => {
        this.#services.env.log.info({ error: String(error) }, 'txn: a hold was left behind');
      });
    }
    this.#watch.leave(this.#txnId);
    await this.#giveUpPlace();
  }

  async #forget(strength: HoldStrength): Promise<void> {
    await this.#records.removeOwn({ name: this.#name, txnId: this.#txnId, strength });
    this.#held.delete(strength);
  }
}

function notAvailable(): KvError {
  return new KvError('lock_not_available', 'somebody holds the lock');
}

function timedOut(): KvError {
  return new KvError('lock_timeout', 'canceling statement due to lock timeout');
}
