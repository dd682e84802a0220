/**
 * A stub transaction that finds out which keys a row program accesses first. It records the keys of writes, and those
 * of the first read or lock request. That request never resolves, which stops the program. No data is read or changed.
 */
import type { Key } from '../../../base/span.ts';
import type { KvTxn } from '../../../base/kv/kv-client.ts';
import { ProgramTxn, suspendForever } from '../../../base/kv/program-txn.ts';

export class KeyProbe extends ProgramTxn implements KvTxn {
  readonly keys: Key[] = [];

  get(k: Key): Promise<never> {
    this.keys.push(k);
    return suspendForever();
  }

  getMany(keys: readonly Key[]): Promise<never> {
    this.keys.push(...keys);
    return suspendForever();
  }

  override haveRows(keys: readonly Key[]): Promise<never> {
    return this.getMany(keys);
  }

  override getVersions(keys: readonly Key[]): Promise<never> {
    return this.getMany(keys);
  }

  lock(keys: readonly Key[]): Promise<never> {
    this.keys.push(...keys);
    return suspendForever();
  }

  put(k: Key): void {
    this.keys.push(k);
  }

  delete(k: Key): void {
    this.keys.push(k);
  }
}
