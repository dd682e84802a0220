/**
 * What a row program has of a transaction while it runs in a step of its own: what it may not do throws, and its statement
 * has to run as others do. Point reads, locks and writes are its implementations'.
 */
import type { FreeRows, KvCursor, KvMark } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';

export abstract class ProgramTxn {
  haveRows(): readonly boolean[] {
    return notInProgram();
  }

  wrote(): boolean {
    return notInProgram();
  }

  scan(): KvCursor {
    return notInProgram();
  }

  lockFree(): FreeRows {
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
  throw new KvError('unavailable', 'not in one request to one range');
}

/** Leaves a run standing for ever: nobody waits for it. */
export function stand(): Promise<never> {
  return new Promise<never>(() => undefined);
}
