/** The local storage that carries a witness's memory from a clean stop to the node's next start (ADVISORY-1). */
import type { TxnId } from '../../../base/ids.ts';
import type { AnnouncedLock } from '../../protocol/bodies/advisory-locks.ts';

export interface SavedWitness {
  /** The acceptor generation in which the memory began. */
  readonly generation: number;
  readonly registrations: readonly {
    readonly id: TxnId;
    readonly isComplete: boolean;
    readonly locks: readonly AnnouncedLock[];
  }[];
}

export interface WitnessStorage {
  /**
   * Returns what the node's previous process has saved. Returns undefined if that process has crashed, or unless a
   * majority of the acceptors has confirmed that the directory is not an outdated copy.
   */
  verified(): SavedWitness | undefined;
  save(memory: SavedWitness): Promise<void>;
  /** Passes what the previous process has saved on to the next one. */
  keep(): Promise<void>;
}
