/** How statements and commits ask for a replay of their transaction block (TXN-21). Implemented in replay.ts. */
import type { KvError } from '../../../base/kv/kv-errors.ts';
import type { Portal } from '../run/portal.ts';
import type { Steps } from '../../../base/steps.ts';

export interface BlockReplayer {
  /**
   * Decides whether to answer the failure of a statement or a commit with `replay`. If so, it ends the statement's
   * recording and discards its partial results. `ending` is the portal that will not be resumed: the statement's own,
   * or all of them at a commit.
   */
  accepts(error: unknown, ending: Portal | 'all' | undefined): error is KvError;
  /**
   * Whether the block should be replayed although the running statement could go on at the old snapshot. It would read
   * outdated rows there, and a block that writes could then no longer commit. If this is true, `accepts` returns true.
   */
  readonly acceptsOffers: boolean;
  /**
   * Replays the block after `accepts` has returned true. Unless a replay matches, throws `conflict`, or
   * keeps the old run if the conflict was only offered. At a commit, it throws the error of a key violation instead,
   * if an optimistic lock has hidden it.
   */
  replay(conflict: KvError, at: 'statement' | 'commit'): Steps<void>;
}
