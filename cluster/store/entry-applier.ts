/**
 * Applies the committed entries of one range to its replica, one at a time and in log order. Raft is notified only
 * after an entry is applied.
 *
 * Most entries are applied synchronously. A large commit, a split or a merge can take several event-loop iterations,
 * and later entries wait for it. Nothing is applied while the replica lacks data or is installing a snapshot.
 */
import { reached } from '../../base/sim-hooks/probe.ts';
import { DamagedEntry } from '../../storage/engine/engine.ts';
import type { Entry } from '../raft/messages.ts';
import type { RaftNode } from '../raft/raft-node.ts';
import type { Applied } from '../replica/apply.ts';
import { stateMergedBy } from '../replica/command.ts';
import { RangeState } from '../replica/range-state.ts';
import type { Replica } from '../replica/replica.ts';
import type { ApplyQueue } from './apply-queue.ts';
import type { DataCondition } from './data-condition.ts';
import { threshold } from '../../base/thresholds.ts';

export interface ApplierPorts {
  readonly replica: Replica;
  readonly data: DataCondition;
  /** The committed entries. The Raft group adds them. */
  readonly queue: ApplyQueue;
  readonly onFatal: (error: unknown) => void;
  readonly onSplit: (right: RangeState) => void;
  /** Retires the right range's local replica before a merge. Resolves to false if this node lacks its data. */
  readonly takeOver: (right: RangeState) => Promise<boolean>;
  readonly onMerged: (right: RangeState) => void;
  /** Called if an entry has met corruption, and has changed nothing. */
  readonly onDamaged: () => void;
  /** Queues the range for the next round of the Ready loop. */
  readonly schedule: () => void;
}

/** Maximum number of one range's entries that are applied without yielding to the event loop. */
const APPLIED_ENTRIES_MAX = threshold('entry-applier.APPLIED_ENTRIES_MAX', 2000, 1);

export class EntryApplier {
  readonly #ports: ApplierPorts;
  readonly #replica: Replica;
  readonly #data: DataCondition;
  readonly #queue: ApplyQueue;
  #raft: RaftNode;
  #isApplying = false;

  constructor(ports: ApplierPorts, raft: RaftNode) {
    this.#ports = ports;
    this.#replica = ports.replica;
    this.#data = ports.data;
    this.#queue = ports.queue;
    this.#raft = raft;
  }

  /** True while an entry is being applied asynchronously. */
  get isApplying(): boolean {
    return this.#isApplying;
  }

  /** Switches to the Raft node that a snapshot install has created. */
  reportTo(raft: RaftNode): void {
    this.#raft = raft;
  }

  /** Applies committed entries until the queue is empty, an entry has to wait, or it is time to yield. */
  applyCommitted(): void {
    let left = APPLIED_ENTRIES_MAX.value;
    while (!this.#isApplying && !this.#data.isInstalling && !this.#data.needsSnapshot) {
      if (left-- === 0) {
        this.#ports.schedule();
        return;
      }
      const entry = this.#queue.take();
      if (entry === undefined) return;
      const merged = stateMergedBy(entry.data);
      if (merged === undefined) this.#applyOne(entry);
      else this.#applyMerge(entry, RangeState.decode(merged));
    }
  }

  #applyOne(entry: Entry): void {
    const result = this.#replica.apply(entry);
    if (result instanceof Promise) this.#awaitApplied(entry, result);
    else this.#onApplied(entry, result.right);
  }

  #awaitApplied(entry: Entry, result: Promise<Applied>): void {
    this.#isApplying = true;
    result.then(
      ({ right }) => {
        this.#isApplying = false;
        this.#onApplied(entry, right);
        this.#ports.schedule();
        this.applyCommitted();
      },
      (error: unknown) => {
        if (!(error instanceof DamagedEntry)) {
          this.#ports.onFatal(error);
          return;
        }
        // The entry met corruption in a schema fence or in the base of a patch. It has changed nothing yet, so a
        // snapshot can repair the replica.
        this.#isApplying = false;
        this.#ports.onDamaged();
      },
    );
  }

  /**
   * RANGE-3: applies a merge. The entry contains no rows, so the right range's rows must come from its local replica.
   * Without them, this replica stalls until it gets a snapshot.
   */
  #applyMerge(entry: Entry, right: RangeState): void {
    this.#isApplying = true;
    const apply = (hasRows: boolean): void => {
      this.#isApplying = false;
      if (hasRows) {
        this.#applyOne(entry);
        this.#ports.onMerged(right);
      } else {
        reached('merge: a replica lacked the data of the right range');
        this.#data.isStalled = true;
        this.#queue.clear();
        this.#raft.stepDown();
      }
      this.#ports.schedule();
    };
    this.#ports
      .takeOver(right)
      .then(apply)
      .catch((error: unknown) => this.#ports.onFatal(error));
  }

  #onApplied(entry: Entry, right: RangeState | undefined): void {
    this.#raft.applied(entry.index);
    if (right === undefined) return;
    right.origin = { index: entry.index, term: entry.term };
    this.#ports.onSplit(right);
  }
}
