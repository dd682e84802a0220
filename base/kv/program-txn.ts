/**
 * Base class for the restricted transaction that a row program sees while it runs in one synchronous step. Unsupported
 * operations throw, and the statement then runs in an ordinary transaction instead. Subclasses implement point reads,
 * locks and writes.
 */
import type { SkipLockedResult, KvCursor, KvMark, KvVersion, TableFence } from './kv-client.ts';
import { KvError } from './kv-errors.ts';
import type { MaybePromise } from '../maybe-promise.ts';
import type { Key } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';

export abstract class ProgramTxn {
  haveRows(_keys: readonly Key[], _table: TableFence): MaybePromise<readonly boolean[]> {
    return notInProgram();
  }

  getVersions(
    _keys: readonly Key[],
    _table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    return notInProgram();
  }

  wrote(): boolean {
    return notInProgram();
  }

  scan(): KvCursor {
    return notInProgram();
  }

  lockSkipLocked(): SkipLockedResult {
    return notInProgram();
  }

  bumpFence(): Promise<void> {
    return notInProgram();
  }

  mayDefer(): boolean {
    return false;
  }

  tryDefer(): boolean {
    return notInProgram();
  }

  mark(): KvMark {
    return notInProgram();
  }

  rollbackTo(): void {
    notInProgram();
  }

  get readCount(): number {
    return notInProgram();
  }

  whenUnlocked(): void {
    notInProgram();
  }

  forgetReads(): void {
    notInProgram();
  }

  restart(): Promise<void> {
    return notInProgram();
  }

  commit(): Timestamp {
    return notInProgram();
  }

  rollback(): void {
    notInProgram();
  }

  listenTo(): void {
    notInProgram();
  }
}

export function notInProgram(): never {
  throw new KvError('unavailable', 'this operation is not supported in a row program');
}

/**
 * Returns a promise that never settles. This abandons a run of a row program at the point where it would have to wait.
 */
export function suspendForever(): Promise<never> {
  return new Promise<never>(() => undefined);
}
