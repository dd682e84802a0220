/** The options, initial state and status report of a Raft node. */
import type { Counters } from '../../base/counters.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Random } from '../../base/env/env.ts';
import type { ElectionStart } from './election-clock.ts';
import type { LeadershipOptions, PeerStatus } from './leadership.ts';
import type { Entry } from './messages.ts';
import type { Configuration } from './quorum.ts';
import type { HardState, SoftState } from './ready.ts';

export interface RaftOptions extends LeadershipOptions {
  /** Proposals are rejected while more than this many bytes are uncommitted. */
  readonly uncommittedBytesMax: number;
  /** Maximum total size of the committed entries in one `Ready` batch. */
  readonly applyBytesMax: number;
  /** Maximum total size of the entries kept in memory for lagging peers. */
  readonly tailBytesMax: number;
}

export interface RaftStart {
  readonly self: NodeId;
  /** The configuration as of the `applied` entry. */
  readonly configuration: Configuration;
  /** Returns the configuration that an entry sets, or undefined if the entry is not a configuration change. */
  readonly configurationIn?: (data: Uint8Array) => Configuration | undefined;
  readonly hardState: HardState;
  /** The last entry that the state machine has applied. It becomes the boundary of the in-memory log. */
  readonly applied: { readonly index: number; readonly term: number };
  /** The log entries after `applied`. */
  readonly entries: readonly Entry[];
  /**
   * First index of the durable log. Set only if the caller handles `logReads`. Otherwise only in-memory entries are
   * replicated.
   */
  readonly logFirst?: number;
  readonly election?: ElectionStart;
  /** Returns the data for the no-op entry that a new leader appends. */
  readonly noopData: () => Uint8Array;
  readonly random: Random;
  readonly counters: Counters;
}

export interface RaftStatus extends SoftState {
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly persistedIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly peers: readonly PeerStatus[];
}
