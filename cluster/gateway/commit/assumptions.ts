/**
 * "Assume now, and let the prepare check." A statement can skip a round trip by assuming its result:
 *
 *   it assumes that                                 the prepare carries   kept in
 *   a row lock is free (TXN-34)                     `optimisticLocks`     optimistic-locks.ts
 *   a referenced key is not being removed (TXN-18)  `optimisticLocks`     constraint-locks.ts
 *   a key is unused, or a row exists (TXN-34)       `presumed`            presumed-checks.ts
 *   an update of a hot row succeeds (TXN-34)        `deferred`            deferred-programs.ts
 *   a sequence's reserve was valid (READ-3)         `ledIn`               unconfirmed-read.ts
 *   no session listens to notifications             a read                empty-span.ts
 *
 * All follow one rule. The assumption becomes a *condition* of the prepare, which the leader checks in the step that
 * proposes its vote (leader/commit/conditions.ts). A refusal has no effect, and tells the client nothing. The gateway
 * *confirms* the assumption by doing the work that the statement skipped, and commits again (commit.ts).
 */
import type { KvMark } from '../../../base/kv/kv-txn.ts';
import type { Participants } from './participants.ts';
import type { Refusal } from './vote.ts';

export interface Assumptions {
  /** Adds the conditions to the prepares of an attempt. */
  addTo(participants: Participants): void;
  mayHaveCaused(refusal: Refusal): boolean;
  /** Must leave fewer assumptions, so that the commit ends. Throws the client's error if one of them was wrong. */
  confirm(refusal: Refusal): Promise<void>;
  /** Drops the assumptions of the statements that are undone. A restarted statement keeps its locks. */
  rollbackTo(mark: KvMark, hasReleasedLocks: boolean): void;
}
