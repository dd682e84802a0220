/**
 * Checks that etcd's keys are linearizable. A header names the point at which its call took effect, so no search is
 * needed: the response must equal the model's at that revision, and the revision must agree with real time.
 */
import type * as etcd from '../../../../../sql/coord/keys/key-requests.ts';
import type { ClientOutcome } from '../../client.ts';
import { requireCommits, requireEqual, requireThat, shown, type CoordRun } from './coord-run.ts';
import { KeyModel, plain, textOf, type KeyRow } from './key-model.ts';
import type { LeaseChecker } from './lease-checker.ts';

/** The store compacts its history automatically after this time. */
const HISTORY_MS = 3_600_000;

/** What clients had been told when a call began. */
export interface CallStart {
  readonly revision: number;
  readonly compacted: number;
}

export class KeyChecker {
  /** It is empty until the deferred checks run. */
  readonly model = new KeyModel();
  /** The distinct revisions that clients have been told, in ascending order. */
  readonly revisions: number[] = [];
  /** The highest revisions of the compactions that were sent and that were acknowledged. */
  readonly compaction = { sent: 0, acknowledged: 0 };
  readonly #run: CoordRun;
  readonly #written = new Set<number>();

  constructor(run: CoordRun, leases: LeaseChecker) {
    this.#run = run;
    const table = run.table<KeyRow>('coord.kv');
    leases.checkOwned(table);
    run.defer(() => this.model.load(table));
  }

  begin(): CallStart {
    return { revision: this.revisions.at(-1) ?? 0, compacted: this.compaction.acknowledged };
  }

  /** Notes the header of a response. Without `start`, the call is allowed to be stale. */
  noteRevision(revision: number, what: string, start?: CallStart): void {
    const problem = `${what} has revision ${revision}, but began after a response with ${start?.revision}`;
    requireThat(revision >= (start?.revision ?? 0), problem);
    if (revision > this.begin().revision) this.revisions.push(revision);
  }

  /** A client has been told that `revision` is compacted. */
  noteCompacted(revision: number, what: string): void {
    const isExplained =
      revision < this.compaction.sent || this.#run.isOlderThan(revision, HISTORY_MS);
    requireThat(isExplained, `${what} found revision ${revision} compacted, but it is not`);
  }

  answered(request: etcd.TxnRequest, response: etcd.TxnResponse, start?: CallStart): void {
    const { revision } = response.header;
    const what = `the response to ${shown(plain(request))} at ${revision}`;
    const writes = hasWrites(response);
    this.noteRevision(revision, what, start);
    if (writes) this.wrote(request, revision, start);
    this.#run.defer(() => {
      const expected = this.model.apply(request, writes ? revision - 1 : revision, revision);
      requireEqual(plain(response), expected.response, what);
    });
  }

  /** Requires that the commit at `revision` consists of exactly this transaction. */
  wrote(request: etcd.TxnRequest, revision: number, start: CallStart | undefined): void {
    const what = `the write ${shown(plain(request))}`;
    requireThat(!this.#written.has(revision), `${what} shares revision ${revision} with another`);
    requireThat(revision > (start?.revision ?? 0), `${what} got the old revision ${revision}`);
    this.#written.add(revision);
    this.noteRevision(revision, what);
    this.#run.defer(() => {
      const { keys } = this.model.apply(request, revision - 1, revision);
      requireEqual(this.model.keysAt(revision), keys, `the store after ${what} at ${revision}`);
    });
  }

  /**
   * Requires that a call without a response has put its unique value at most once, and not at all if it failed.
   * `rewritesMax` tells at the end how many other calls may have written the key again with the value that it had.
   */
  unanswered(
    value: Uint8Array,
    outcome: ClientOutcome<unknown>,
    rewritesMax = (): number => 0,
  ): void {
    const text = textOf(value);
    this.#run.defer(() => {
      const puts = this.model.events.filter(({ kv }) => kv.value === text);
      const { size } = new Set(puts.map(({ kv }) => kv.modRevision));
      const count = size === 0 ? 0 : Math.max(1, size - rewritesMax());
      requireCommits(count, outcome, `the put of ${text}`);
    });
  }
}

function hasWrites({ responses }: etcd.TxnResponse): boolean {
  return responses.some(
    ({ responsePut, responseDeleteRange, responseTxn }) =>
      responsePut !== undefined ||
      (responseDeleteRange?.deleted ?? 0) > 0 ||
      (responseTxn !== undefined && hasWrites(responseTxn)),
  );
}
