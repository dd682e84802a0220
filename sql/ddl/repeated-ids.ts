/**
 * Gives each run of one statement the same new ids, in the same order. An online schema change copies rows under the
 * ids of its first run, and commits a later run.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';

/** Object ids by partition group, in a form that can be stored as JSON. */
export type StoredIds = readonly {
  readonly group?: string | undefined;
  readonly ids: readonly number[];
}[];

export class RepeatedIds {
  /** The object ids by partition group. */
  readonly #objects = new Map<string | undefined, Repeated<number>>();
  readonly #states = new Repeated<string>();

  /** The ids of the sequence states that have been allocated. */
  get stateIds(): readonly string[] {
    return this.#states.values;
  }

  get objectIds(): StoredIds {
    return [...this.#objects].map(([group, { values }]) => ({ group, ids: values }));
  }

  /** Repeats the object ids of an interrupted statement. Must be called before the first run. */
  adopt(stored: StoredIds): void {
    for (const { group, ids } of stored) this.#objects.set(group, new Repeated(ids));
  }

  isNew(objectId: number): boolean {
    return this.objectIds.some(({ ids }) => ids.includes(objectId));
  }

  /** Must be called before each run. */
  rewind(): void {
    for (const each of [this.#states, ...this.#objects.values()]) each.rewind();
  }

  async objectId(group: string | undefined, allocate: () => MaybePromise<number>): Promise<number> {
    const ids = this.#objects.getOrInsertComputed(group, () => new Repeated());
    return ids.next() ?? ids.add(await allocate());
  }

  stateId(allocate: () => string): string {
    return this.#states.next() ?? this.#states.add(allocate());
  }
}

class Repeated<T> {
  readonly values: T[];
  #at = 0;

  constructor(values: readonly T[] = []) {
    this.values = [...values];
  }

  rewind(): void {
    this.#at = 0;
  }

  next(): T | undefined {
    return this.#at < this.values.length ? this.values[this.#at++] : undefined;
  }

  add(value: T): T {
    this.#at = this.values.push(value);
    return value;
  }
}
