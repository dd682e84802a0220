/** Checks the history of the locks and their queues, and of the table that one lock fences. */
import { reached } from '../../../../../base/sim-hooks/probe.ts';
import { requireThat, shown, type CoordRun } from './coord-run.ts';
import type { LeaseChecker } from './lease-checker.ts';
import type { TableHistory } from './table-history.ts';

export const FENCING_LOCK = 'a';

export interface Grant {
  readonly name: string;
  readonly token: bigint;
  readonly lease: bigint;
}

interface Waiter {
  readonly name: string;
  readonly ticket: bigint;
  readonly lease: bigint;
}

export interface FencedRow {
  readonly write_id: number;
  readonly token: bigint;
  /** Whether the writing transaction also released the lock. */
  readonly unlocks: boolean;
}

export class LockChecker {
  readonly #run: CoordRun;
  readonly #locks: TableHistory<Grant>;
  readonly #queue: TableHistory<Waiter>;

  constructor(run: CoordRun, leases: LeaseChecker, fenced: TableHistory<FencedRow>) {
    this.#run = run;
    this.#locks = run.table('coord.locks');
    this.#queue = run.table('coord.lock_queue');
    leases.checkOwned(this.#locks);
    leases.checkOwned(this.#queue);
    run.defer(() => this.#checkGrants());
    run.defer(() => this.#checkFencing(fenced));
  }

  /** A client has been given a token. */
  granted(grant: Grant): void {
    this.#run.defer(() => {
      const isReal = this.#locks.changes.some(({ row }) => isSameGrant(row, grant));
      requireThat(isReal, `a client was given a grant that has not committed: ${shown(grant)}`);
    });
  }

  /** A client has been told that its token is stale. */
  refused(grant: Grant): void {
    const { nowMs } = this.#run;
    this.#run.defer(() => {
      const end = this.#locks.changes.findLast(({ old }) => isSameGrant(old, grant));
      const problem = `a current token was refused at ${nowMs.toFixed(0)} ms: ${shown(grant)}`;
      requireThat(end !== undefined && end.appliedMs <= nowMs, problem);
    });
  }

  #checkGrants(): void {
    const lastTokens = new Map<string, bigint>();
    for (const { ts, row, old } of this.#locks.changes) {
      if (row === undefined || old !== undefined) continue;
      const { name, token } = row;
      const holders = this.#locks.rowsAt(ts).filter((each) => each.name === name);
      requireThat(
        holders.length === 1,
        `lock ${name} has several holders at ${ts}: ${shown(holders)}`,
      );
      const last = lastTokens.get(name) ?? 0n;
      requireThat(token > last, `lock ${name} got token ${token} after token ${last}`);
      lastTokens.set(name, token);
      this.#checkTurn(row, ts);
    }
  }

  #checkTurn({ name, lease }: Grant, ts: number): void {
    const waitersAt = (at: number): Waiter[] =>
      this.#queue.rowsAt(at).filter((each) => each.name === name);
    const ticket = waitersAt(ts - 1).find((each) => each.lease === lease)?.ticket;
    if (ticket !== undefined) reached('coord: a lock was handed to a waiter');
    const skipped = waitersAt(ts).find((each) => ticket === undefined || each.ticket < ticket);
    const problem = `lock ${name} went to lease ${lease} at ${ts}, ahead of ${shown(skipped)}`;
    requireThat(skipped === undefined, problem);
  }

  #checkFencing(fenced: TableHistory<FencedRow>): void {
    for (const { ts, row } of fenced.changes) {
      if (row === undefined) continue;
      const isGrantedAt = (at: number): boolean =>
        this.#locks
          .rowsAt(at)
          .some(({ name, token }) => name === FENCING_LOCK && token === row.token);
      const problem = `a fenced write committed at ${ts}, outside its grant: ${shown(row)}`;
      requireThat(isGrantedAt(ts - 1) && (row.unlocks || isGrantedAt(ts)), problem);
    }
  }
}

function isSameGrant(row: Grant | undefined, { name, token, lease }: Grant): boolean {
  return row?.name === name && row.token === token && row.lease === lease;
}
