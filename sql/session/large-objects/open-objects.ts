/**
 * The large object descriptors of a transaction. As in PostgreSQL, a rollback to a savepoint closes those that were
 * opened since, and leaves the positions of the others. A rerun (TXN-25) restores everything, so the state is immutable.
 */
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { LayeredMap } from '../../pg-catalog/layered-map.ts';
import type { SessionMemory } from '../state/session-memory.ts';

const DESCRIPTORS_MAX = 100_000;
const DESCRIPTOR_BYTES = 512;

export interface OpenObject {
  readonly oid: number;
  readonly position: number;
  /** Set if the descriptor is read-only. It then sees the object as it was when it was opened. */
  readonly view: KvReads | undefined;
  /** The `openedCount` before it was opened. */
  readonly serial: number;
}

export interface OpenObjectsMark {
  readonly open: LayeredMap<number, OpenObject>;
  readonly openedCount: number;
  /** All lower descriptors are in use. */
  readonly lowestFree: number;
}

function noneOpen(): OpenObjectsMark {
  return { open: new LayeredMap(), openedCount: 0, lowestFree: 0 };
}

export class OpenObjects {
  #state = noneOpen();
  readonly #memory: SessionMemory;
  /** The descriptors below this number are charged to the session's memory. */
  #charged = 0;

  constructor(memory: SessionMemory) {
    this.#memory = memory;
  }

  mark(): OpenObjectsMark {
    return this.#state;
  }

  rewind(mark = noneOpen()): void {
    this.#state = mark;
  }

  add(oid: number, view: KvReads | undefined): number {
    const { open, openedCount, lowestFree } = this.#state;
    let fd = lowestFree;
    while (open.get(fd) !== undefined) fd++;
    if (fd >= DESCRIPTORS_MAX) {
      const hint = 'Close the descriptors that are no longer needed with lo_close.';
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'too many open large objects', { hint });
    }
    if (fd === this.#charged) {
      this.#memory.takeOrThrow(DESCRIPTOR_BYTES, 'a large object descriptor');
      this.#charged++;
    }
    this.#state = { open, openedCount: openedCount + 1, lowestFree: fd + 1 };
    this.#set(fd, { oid, view, position: 0, serial: openedCount });
    return fd;
  }

  get(fd: number): OpenObject {
    const found = this.#state.open.get(fd);
    if (found !== undefined) return found;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `invalid large-object descriptor: ${fd}`);
  }

  move(fd: number, position: number): void {
    this.#set(fd, { ...this.get(fd), position });
  }

  close(fd: number): void {
    this.get(fd);
    this.#closeAll([fd]);
  }

  closeWhere(test: (each: OpenObject) => boolean): void {
    this.#closeAll(this.#state.open.keys().filter((fd) => test(this.get(fd))));
  }

  closeSince(openedCount: number): void {
    if (openedCount < this.#state.openedCount)
      this.closeWhere(({ serial }) => serial >= openedCount);
  }

  releaseMemory(): void {
    this.#memory.giveBack(this.#charged * DESCRIPTOR_BYTES);
    this.#charged = 0;
  }

  #set(fd: number, object: OpenObject): void {
    this.#state = { ...this.#state, open: this.#state.open.with(new Map([[fd, object]])) };
  }

  #closeAll(fds: readonly number[]): void {
    const { open, openedCount, lowestFree } = this.#state;
    this.#state = {
      open: open.with(new Map(fds.map((fd) => [fd, undefined]))),
      openedCount,
      lowestFree: fds.reduce((a, b) => Math.min(a, b), lowestFree),
    };
  }
}
