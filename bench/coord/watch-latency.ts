/**
 * Measures the time from sending a write to receiving its event. The writer keeps a fixed rate without waiting for
 * replies, so a slow server cannot reduce its own load. Write number `n` goes to key number `n % keys`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WatchEvent } from '../peers/etcd-watch.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import { MEMBERS, VALUE_BYTES } from './coordinator.ts';
import type { Trial } from './window.ts';
import { violationsOf, waitUntil } from './window.ts';

const NUMBER_DIGITS = 8;
const ZERO = 0x30;
/** An event that has not arrived this long after the last write counts as lost. */
const DELIVERY_MAX_MS = 20_000;

export interface WatchShape {
  readonly watchers: number;
  /** Must divide `watchers`. */
  readonly keys: number;
  readonly connections: number;
  readonly placement: 'leader' | 'follower' | 'spread';
  /** If true, the writer is at the follower too, instead of at the leader. */
  readonly writesAtFollower?: boolean;
  readonly writesPerSecond: number;
  /** The percentile that is the result. */
  readonly percentile: number;
}

export function numberedValue(write: number): string {
  return String(write).padStart(NUMBER_DIGITS, '0').padEnd(VALUE_BYTES, 'x');
}

/**
 * Checks that every watcher gets each write of its key exactly once, in the order of revisions. A write has one
 * revision, so a watcher with rising revisions has no duplicates. A complete count then proves that nothing was lost.
 */
export class DeliveryCheck {
  readonly #keys: number;
  /** The revision of each write, or 0 while it is unknown. */
  readonly #revisions: Float64Array;
  /** The revision of each watcher's last event. */
  readonly #positions: Float64Array;
  #missing: number;
  #wrong = 0;
  #unordered = 0;

  constructor({ watchers, keys }: Pick<WatchShape, 'watchers' | 'keys'>, writes: number) {
    this.#keys = keys;
    this.#revisions = new Float64Array(writes);
    this.#positions = new Float64Array(watchers);
    this.#missing = (writes * watchers) / keys;
  }

  get isComplete(): boolean {
    return this.#missing === 0;
  }

  acknowledged(write: number, revision: number): void {
    if (!this.#hasRevision(write, revision)) this.#wrong++;
  }

  /** Returns the number of the event's write, or -1 if the event is invalid. */
  received(watcher: number, event: WatchEvent): number {
    const { value, revision } = event;
    let write = 0;
    for (let i = 0; i < NUMBER_DIGITS; i++) write = write * 10 + (value[i] ?? 0) - ZERO;
    const isExpected = value.length === VALUE_BYTES && write % this.#keys === watcher % this.#keys;
    if (!isExpected || !this.#hasRevision(write, revision)) {
      this.#wrong++;
      return -1;
    }
    if (revision <= (this.#positions[watcher] ?? 0)) {
      this.#unordered++;
      return -1;
    }
    this.#positions[watcher] = revision;
    this.#missing--;
    return write;
  }

  violations(): string[] {
    return violationsOf({
      'events with a wrong key, value or revision': this.#wrong,
      'events that were repeated or out of order': this.#unordered,
      'events that were lost': this.#missing,
    });
  }

  #hasRevision(write: number, revision: number): boolean {
    if (this.#revisions[write] === 0) this.#revisions[write] = revision;
    return this.#revisions[write] === revision;
  }
}

export async function measureWatchLatency(trial: Trial, shape: WatchShape): Promise<Sample> {
  const { coordinator, leader, prefix, window } = trial;
  const { keys, connections, placement, writesPerSecond } = shape;
  const firstMeasured = Math.round(window.warmUpSeconds * writesPerSecond);
  const writes = firstMeasured + Math.round(window.seconds * writesPerSecond);
  const sentMs = new Float64Array(writes);
  const check = new DeliveryCheck(shape, writes);
  const keyOf = (n: number): string => `${prefix}/${n % keys}`;
  const watchers = Array.from({ length: shape.watchers }, (_, watcher) => ({
    key: keyOf(watcher),
    onEvent: (event: WatchEvent): void => {
      const write = check.received(watcher, event);
      if (write >= firstMeasured) window.record(sentMs[write] ?? 0);
    },
  }));
  const watching = Array.from({ length: connections }, (_, connection) => {
    const offset = { leader: 0, follower: 1, spread: connection }[placement];
    const own = watchers.filter((_watcher, i) => i % connections === connection);
    return coordinator.watch((leader + offset) % MEMBERS, own);
  });
  const writerMember = shape.writesAtFollower === true ? (leader + 1) % MEMBERS : leader;
  const [write] = await Promise.all([coordinator.writer(writerMember), ...watching]);

  const failures: unknown[] = [];
  const replies: Promise<unknown>[] = [];
  const send = async (n: number): Promise<void> => {
    sentMs[n] = performance.now();
    const revision = await write(keyOf(n), numberedValue(n));
    if (revision !== undefined) check.acknowledged(n, revision);
  };
  const startMs = performance.now();
  for (let n = 0; n < writes && failures.length === 0; n++) {
    const waitMs = startMs + (n * 1000) / writesPerSecond - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    if (n === firstMeasured) window.open();
    replies.push(send(n).catch((error: unknown) => failures.push(error)));
  }
  await Promise.all(replies);
  if (failures.length > 0) throw failures[0];
  await waitUntil(() => check.isComplete, DELIVERY_MAX_MS);
  window.close();
  return window.sample(window.latencies.percentile(shape.percentile), check.violations());
}
