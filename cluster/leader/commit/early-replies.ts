/**
 * The leader's side of early replies (TXN-32). If the gateway and the leader are a majority of the voters, the gateway
 * can learn of a commit before the leader does. The leader replies as soon as it has synced the entry, and the gateway
 * adds its own sync (cluster/gateway/commit/commit-sender.ts). This reply replaces the usual one. If the entry is
 * applied first, because the third replica was faster, the usual reply is sent.
 *
 * The client may therefore know of a commit that is still pending here. Most requests wait for pending writes and for
 * locks anyway. `NOWAIT` and `SKIP LOCKED` do not, so they first wait for the commits that got an early reply.
 */
import { must } from '../../../base/assert.ts';
import { lowerBound } from '../../../base/collections/sorted-map.ts';
import type { NodeId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { LockRequest } from '../../protocol/requests.ts';
import type { LockTable } from '../locks/lock-table.ts';
import type { PendingCommit, PendingWrites } from './pending-writes.ts';

/** A proposed commit whose gateway accepts an early reply. */
export interface EarlyReply {
  readonly gateway: NodeId;
  readonly index: number;
  readonly holder: PendingCommit;
  readonly send: () => void;
}

interface Log {
  isLeftTo(peer: NodeId, index: number): boolean;
}

export class EarlyReplies {
  readonly #pending: PendingWrites;
  readonly #locks: LockTable;
  /** Each round of the Ready loop drops the commits that have finished. */
  readonly #unsent: EarlyReply[] = [];
  /** One-phase commits only, because the decision of a prepare record is always waited for. */
  readonly #sent: EarlyReply[] = [];
  /** Lock requests that have waited once. Commits that were answered meanwhile are concurrent with them. */
  readonly #caughtUp = new WeakSet<LockRequest>();

  constructor(pending: PendingWrites, locks: LockTable) {
    this.#pending = pending;
    this.#locks = locks;
  }

  add(reply: EarlyReply): void {
    this.#unsent.push(reply);
  }

  /** Sends the replies whose entries lack only the gateway's sync. */
  sendDue(log: Log, appliedIndex: number): void {
    if (this.#sent.length > 0) keepOnly(this.#sent, (sent) => this.#isPending(sent));
    if (this.#unsent.length === 0) return;
    keepOnly(this.#unsent, (reply) => {
      if (reply.index <= appliedIndex) return false;
      if (!log.isLeftTo(reply.gateway, reply.index)) return true;
      if (!reply.holder.isPrepare) this.#sent.push(reply);
      reply.send();
      return false;
    });
  }

  #isPending({ holder }: EarlyReply): boolean {
    return this.#pending.get(holder.attemptId) === holder;
  }

  /** Returns whether a pending commit that got an early reply writes or has locked the key. */
  #isHeld(key: Key): boolean {
    return this.#sent.some((sent) => {
      const { keys, txnId } = sent.holder;
      if (!this.#isPending(sent)) return false;
      return this.#locks.isHeldBy(key, must(txnId)) || includesKey(keys, key);
    });
  }

  /** Returns the commits that a `NOWAIT` or `SKIP LOCKED` request must wait for. */
  awaitedBy(request: LockRequest): readonly PendingCommit[] | undefined {
    return this.#sent.length === 0 || request.wait === 'block'
      ? undefined
      : this.#blocking(request);
  }

  #blocking(request: LockRequest): readonly PendingCommit[] | undefined {
    if (this.#caughtUp.has(request) || isBroken('TXN-32 nowait')) return undefined;
    const { keys, txnId, strength, fenceLocks } = request;
    const isBlocked = (key: Key): boolean =>
      !this.#locks.isFree(key, txnId, strength) ||
      this.#pending.writerOfKey(key, TS_MAX) !== undefined;
    const isAffected =
      fenceLocks.length > 0 || keys.some((key) => isBlocked(key) && this.#isHeld(key));
    if (!isAffected) return undefined;
    reached('lock: waited for a commit that had an early reply');
    this.#caughtUp.add(request);
    return this.#sent.filter((sent) => this.#isPending(sent)).map(({ holder }) => holder);
  }
}

/** Filters in place. Unlike a new length, `pop` keeps the array's memory. */
function keepOnly(replies: EarlyReply[], isKept: (reply: EarlyReply) => boolean): void {
  let count = 0;
  for (let i = 0; i < replies.length; i++) {
    const reply = replies[i] as EarlyReply;
    if (isKept(reply)) replies[count++] = reply;
  }
  while (replies.length > count) replies.pop();
}

function includesKey(sorted: readonly Key[], key: Key): boolean {
  return sorted[lowerBound(sorted, key)] === key;
}
