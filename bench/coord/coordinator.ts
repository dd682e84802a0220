/**
 * The operations that the coordination benchmarks measure. etcd's API and Quorate's SQL interface both implement them,
 * so each measurement is written once. A member is an index from 0 to `MEMBERS - 1`.
 */
import type { OnEvent } from '../peers/etcd-watch.ts';

export const MEMBERS = 3;
export const VALUE_BYTES = 256;

/** Resolves to the revision of the write, or to undefined if the interface does not return it. */
export type Write = (key: string, value: string) => Promise<number | undefined>;

export interface Watcher {
  readonly key: string;
  readonly onEvent: OnEvent;
}

export interface Grant {
  readonly revision: number;
  /** Releases the lock. Resolves to the lowest revision that the next grant may have. */
  readonly unlock: () => Promise<number>;
}

/** A lease, with the connection that it was granted on. */
export interface Lease {
  lock(name: string): Promise<Grant>;
  /** Creates a key that is deleted when the lease ends. */
  createKey(key: string): Promise<unknown>;
  renew(): Promise<void>;
  revoke(): Promise<void>;
}

/** The connections of one measurement. */
export interface Coordinator {
  /** Returns the member that leads the data of a measurement, or undefined if there is no leader. */
  leaderOf(data: 'keys' | 'locks'): Promise<number | undefined>;
  writer(member: number): Promise<Write>;
  /** Starts the watchers on one new connection, and resolves once they are active. */
  watch(member: number, watchers: readonly Watcher[]): Promise<void>;
  grantLease(member: number, ttlSeconds: number): Promise<Lease>;
  close(): void;
}

/** Reports a failure outside any call, such as the end of a watch stream. */
export type OnFailure = (error: unknown) => void;
