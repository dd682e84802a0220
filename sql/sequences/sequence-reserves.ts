/**
 * Preallocates sequence values so that `nextval` does not cost a commit each time. When a sequence is used repeatedly,
 * the node that serves it writes a later value than it needs into the sequence's row, along with its node id. The extra
 * values are its reserve. That node is the leader of the row's range.
 *
 * - Reserved values are handed out only while the reserve is open, and only after a read confirms that the row and the
 *   descriptor are unchanged. Values are therefore ordered across all nodes, and `setval` and `ALTER SEQUENCE` take
 *   effect immediately.
 * - Sequences are not transactional, so the confirming read is exempt from TXN-5. Otherwise each `nextval` could make
 *   the next write in the catalog's range wait for a gather.
 * - Any other writer of the row asks the owner to close the reserve, and continues after the last used value, which
 *   leaves no gap. If the owner does not respond or no longer knows the reserve, the writer continues after the whole
 *   reserve.
 * - A reserve that stays idle is released. A node that shuts down first has all nodes release theirs, because they may
 *   have no majority afterwards.
 */
import { must } from '../../base/assert.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import type { NonTransactionalRead } from '../../base/kv/confirmation.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { State, TakenNumbers, UnusedNumbers } from './sequence-numbers.ts';
import {
  countAfter,
  decodeState,
  encodeState,
  numbersAfter,
  withoutUnused,
} from './sequence-numbers.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import type { ReserveQuestion } from './sequence-questions.ts';
import { SEQUENCE_QUESTIONS } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

/** Size of the first reserve. When a reserve is used up, the next one is `AHEAD_GROWTH` times as large. */
const AHEAD_MIN = threshold('sequence-reserves.AHEAD_MIN', 32, 1);
const AHEAD_GROWTH = 4;
const AHEAD_MAX = threshold('sequence-reserves.AHEAD_MAX', 1024, 4);
const SWEEP_MS = 1000;
/** How long a sequence must be unused before its reserve is released. */
const IDLE_MS = 30_000;
/** How long a shutdown waits for the reserves to be released. There may be no majority already. */
const STOP_MAX_MS = 500;
/** Maximum number of sequences tracked. Any others get no reserve. */
const BUSY_MAX = threshold('sequence-reserves.BUSY_MAX', 1024, 0);

interface Reserve {
  readonly sequence: SequenceDescriptor;
  readonly takeId: string;
  /** The last reserved value. */
  readonly end: bigint;
  /** The sequence's row and its descriptor's row. The reserve is valid for as long as both are unchanged. */
  readonly rows: readonly KvRow[];
  /** The state after the last value handed out. It no longer changes once the reserve is closed. */
  state: State;
  isOpen: boolean;
}

interface Busy {
  /** Size of the newest reserve. */
  ahead: number;
  /** The last two reserves, newest first. If the newest fails to commit, the row still refers to the previous one. */
  reserves: readonly Reserve[];
  idleMs: number;
  readonly release: () => Promise<unknown>;
}

/** An allocation that is about to be committed. */
interface Allocation {
  readonly sequence: SequenceDescriptor;
  readonly descriptorRow: KvRow;
  readonly before: State;
  readonly after: State;
  /** Rewrites the sequence's row without the reserve. */
  readonly release: () => Promise<unknown>;
}

export class SequenceReserves {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  /** Recently used sequences, by the key of their row. */
  readonly #busy = new Map<Key, Busy>();
  readonly #signal = new AbortController().signal;
  #isStopped = false;
  #releasing: Promise<unknown> | undefined;

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
  }

  /**
   * Allocates `count` values from the sequence's reserve. Returns undefined if there is none, if it has too few values
   * left, or if it is no longer valid. `read` says how the leader confirms the check.
   */
  take(
    key: Key,
    sequence: SequenceDescriptor,
    count: number,
    read: NonTransactionalRead = {},
  ): MaybePromise<TakenNumbers | undefined> {
    const busy = this.#busy.get(key);
    const reserve = busy?.reserves[0];
    if (busy === undefined || reserve?.sequence.version !== sequence.version) return undefined;
    if (!hasLeft(reserve, count)) return undefined;
    busy.idleMs = 0;
    return thenMaybe(this.#kv.latestGets(reserve.rows, this.#signal, read), (rows) => {
      if (!isUnchanged(reserve, rows) || !hasLeft(reserve, count)) return undefined;
      const { takeId } = reserve;
      const values = numbersAfter(sequence, reserve.state, count);
      reserve.state = { last: must(values.at(-1)), isCalled: true, takeId };
      return { values, takeId, from: undefined };
    });
  }

  /** Puts unused values back, unless later ones have been handed out. Returns false if there is no open reserve. */
  takeBack(key: Key, unused: UnusedNumbers): boolean {
    const reserve = this.#busy.get(key)?.reserves[0];
    if (reserve?.isOpen !== true) return false;
    reserve.state = withoutUnused(reserve.state, unused);
    return true;
  }

  /**
   * Returns the state to write for an allocation, extended by a reserve if the sequence was used recently. The caller
   * must have locked the row.
   */
  toStore(key: Key, { sequence, descriptorRow, before, after, release }: Allocation): State {
    if (this.#isStopped) return after;
    const busy = this.#busy.get(key);
    if (busy === undefined) {
      this.#add(key, release);
      return after;
    }
    for (const reserve of busy.reserves) reserve.isOpen = false;
    busy.ahead = nextSize(busy, before);
    const wasIdle = busy.idleMs >= IDLE_MS;
    busy.idleMs = 0;
    if (wasIdle) return after;
    // A reserve ends at the sequence's bound, even with CYCLE.
    const count = Math.min(busy.ahead, countAfter(sequence, after.last));
    if (count <= 0) return after;
    const end = after.last + BigInt(count) * sequence.increment;
    const takeId = must(after.takeId);
    const stored = { last: end, isCalled: true, takeId, keeper: this.#kv.nodeId };
    // Copy the descriptor, which may be a slice of a much larger buffer.
    const copy = { key: descriptorRow.key, value: new Uint8Array(descriptorRow.value) };
    const rows = [{ key, value: encodeState(stored) }, copy];
    // Register the reserve before the commit, because other nodes may see the commit before this node does.
    const reserve = { sequence, takeId, end, rows, state: after, isOpen: true };
    busy.reserves = [reserve, ...busy.reserves.slice(0, 1)];
    return stored;
  }

  /**
   * Returns the true position of a sequence, asking the reserve's owner if the row has a reserve. A caller that is
   * about to change the row passes `closes` to close the reserve.
   */
  async exact(stored: State, closes: boolean): Promise<State> {
    const { last, isCalled, takeId, keeper } = stored;
    if (keeper === undefined) return stored;
    const question: ReserveQuestion = { takeId, closes };
    const reply =
      keeper === this.#kv.nodeId
        ? this.answer(question)
        : await this.#kv.peers.askPeer(keeper, SEQUENCE_QUESTIONS.reserve, question);
    return reply === undefined ? { last, isCalled, takeId } : decodeState(reply);
  }

  /**
   * Reports how much of a reserve has been used, and closes it if requested. Returns undefined if this node does not
   * know the reserve.
   */
  answer({ takeId, closes }: ReserveQuestion): Uint8Array | undefined {
    for (const { reserves } of this.#busy.values()) {
      const reserve = reserves.find((each) => each.takeId === takeId);
      if (reserve === undefined) continue;
      if (closes) reserve.isOpen = false;
      return encodeState(reserve.state);
    }
    return undefined;
  }

  /**
   * Releases all open reserves now, and also waits for the releases of earlier calls. Never rejects, because a failure
   * only leaves a gap.
   */
  async releaseAll(): Promise<void> {
    const open = [...this.#busy.values()].filter(({ reserves }) => reserves[0]?.isOpen === true);
    const releases = open.map(({ release }) => release());
    this.#releasing = Promise.allSettled([this.#releasing, ...releases]).then(() => undefined);
    await this.#releasing;
  }

  /** Has all nodes release their reserves. This node takes no new ones. Never rejects. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return new Promise((resolve) => {
      const timer = this.#env.scheduler.after(STOP_MAX_MS, resolve);
      const finish = (): void => {
        timer.cancel();
        resolve();
      };
      Promise.all([
        this.releaseAll(),
        this.#kv.peers.askPeers(SEQUENCE_QUESTIONS.releaseReserves, {}),
      ]).then(finish, finish);
    });
  }

  #add(key: Key, release: Busy['release']): void {
    if (this.#busy.size >= BUSY_MAX.value) return;
    if (this.#busy.size === 0) this.#sweepLater();
    this.#busy.set(key, { ahead: AHEAD_MIN.value, reserves: [], idleMs: 0, release });
  }

  #sweepLater(): void {
    this.#env.scheduler.after(SWEEP_MS, () => {
      if (this.#isStopped) return;
      for (const [key, busy] of this.#busy) this.#sweep(key, busy);
      if (this.#busy.size > 0) this.#sweepLater();
    });
  }

  #sweep(key: Key, busy: Busy): void {
    busy.idleMs += SWEEP_MS;
    // The reserve is forgotten well after its release, which may have to wait for the row lock. A node that read the
    // row earlier may also still ask about it.
    if (busy.idleMs >= 2 * IDLE_MS) this.#busy.delete(key);
    // A failure to release the reserve only leaves a gap in the sequence.
    else if (busy.idleMs === IDLE_MS && busy.reserves.length > 0)
      busy.release().catch(() => undefined);
  }
}

function nextSize({ ahead, reserves }: Busy, before: State): number {
  const isContinued = reserves[0] !== undefined && reserves[0].takeId === before.takeId;
  return isContinued ? Math.min(ahead * AHEAD_GROWTH, AHEAD_MAX.value) : AHEAD_MIN.value;
}

function isUnchanged(
  { rows }: Reserve,
  found: readonly (Uint8Array | undefined)[] | undefined,
): boolean {
  for (let i = 0; i < rows.length; i++) {
    const now = found?.[i];
    if (now === undefined || Buffer.compare(now, (rows[i] as KvRow).value) !== 0) return false;
  }
  return true;
}

function hasLeft({ sequence, end, state, isOpen }: Reserve, count: number): boolean {
  return isOpen && (end - state.last) / sequence.increment >= count;
}
