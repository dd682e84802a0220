/**
 * A client that takes a lease and uses it for locks, fenced writes and ephemeral rows. It sometimes pauses beyond its
 * TTL, also inside a transaction, and then continues as if nothing had happened.
 */
import { SQLSTATE } from '../../../../../sql/errors/sqlstate.ts';
import { reached } from '../../../../../base/sim-hooks/probe.ts';
import type { SimClient } from '../../client.ts';
import { attempt, firstValue, hasFailedWith, requireCommits, type CoordRun } from './coord-run.ts';
import type { HeldLease, LeaseChecker } from './lease-checker.ts';
import { FENCING_LOCK, type FencedRow, type Grant, type LockChecker } from './lock-checker.ts';
import type { TableHistory } from './table-history.ts';

const { LEASE_ENDED, STALE_FENCING_TOKEN, FOREIGN_KEY_VIOLATION } = SQLSTATE;
const LOCKS = [FENCING_LOCK, FENCING_LOCK, FENCING_LOCK, 'b'];
export const ROW_COUNT = 4;

export interface HolderSetting {
  readonly run: CoordRun;
  readonly leases: LeaseChecker;
  readonly locks: LockChecker;
  readonly fenced: TableHistory<FencedRow>;
  /** Without ephemeral rows, a lease ends without running any SQL. */
  readonly hasMembers: boolean;
}

export async function holdLease(setting: HolderSetting, client: SimClient): Promise<void> {
  const { run, leases } = setting;
  const [ttlMs, sentMs] = [run.random.int(2000, 2500), run.nowMs];
  const id = firstValue(await attempt(client, `SELECT coord.grant_lease('${ttlMs} ms')`));
  if (id !== undefined)
    await new LockHolder(setting, client, leases.granted(BigInt(id), ttlMs, sentMs)).work();
}

class LockHolder {
  readonly #setting: HolderSetting;
  readonly #run: CoordRun;
  readonly #client: SimClient;
  readonly #lease: HeldLease;
  #grant: Grant | undefined;

  constructor(setting: HolderSetting, client: SimClient, lease: HeldLease) {
    this.#setting = setting;
    this.#run = setting.run;
    this.#client = client;
    this.#lease = lease;
  }

  async work(): Promise<void> {
    const [run, lease] = [this.#run, this.#lease];
    for (let left = run.random.int(3, 12); left > 0; left--) {
      if (this.#client.isLost || lease.refusedMs !== undefined) return;
      if (run.happens(0.15)) await this.#setting.leases.oversleep(lease);
      else await run.pauseUpTo(400);
      if (run.nowMs > lease.renewedMs + lease.ttlMs / 2 && run.happens(0.7)) await this.#renew();
      else if (this.#setting.hasMembers && run.happens(0.2)) await this.#register();
      else if (this.#grant === undefined || run.happens(0.1)) await this.#lock();
      else if (this.#grant.name === FENCING_LOCK && run.happens(0.7))
        await this.#write(this.#grant);
      else await this.#unlock(this.#grant);
    }
    if (run.happens(0.4)) return;
    lease.revokedMs = run.nowMs;
    await attempt(this.#client, `SELECT coord.revoke_lease(${lease.id})`);
  }

  async #renew(): Promise<void> {
    const sentMs = this.#run.nowMs;
    if ((await this.#useLease(`SELECT coord.renew_lease(${this.#lease.id})`)) !== undefined)
      this.#lease.renewedMs = sentMs;
  }

  async #register(): Promise<void> {
    const run = this.#run;
    const text =
      `INSERT INTO members VALUES (${run.random.int(1, ROW_COUNT)}, ${run.newId()}, ${this.#lease.id}) ` +
      'ON CONFLICT (id) DO UPDATE SET write_id = excluded.write_id, lease = excluded.lease';
    await attempt(this.#client, text, [FOREIGN_KEY_VIOLATION]);
  }

  async #lock(): Promise<void> {
    const run = this.#run;
    const [name, lease] = [run.pick(LOCKS), this.#lease.id];
    const limit = `SET LOCAL lock_timeout = ${run.random.int(1, run.pick([50, 1500, 4000]))}`;
    const call = run.happens(0.25) ? 'SELECT coord.try_lock' : `${limit}; SELECT coord.lock`;
    const token = await this.#useLease(`${call}('${name}', ${lease})`);
    if (token === undefined) return;
    this.#grant = { name, token: BigInt(token), lease };
    this.#setting.locks.granted(this.#grant);
  }

  async #unlock({ name, token }: Grant): Promise<void> {
    await attempt(this.#client, `SELECT coord.unlock('${name}', ${token})`);
    // Otherwise the client goes on to write with the released token.
    if (this.#run.happens(0.8)) this.#grant = undefined;
  }

  async #write(grant: Grant): Promise<void> {
    const { run, leases, locks, fenced } = this.#setting;
    const client = this.#client;
    const [id, isBlock] = [run.newId(), run.happens(0.6)];
    const unlocks = isBlock && run.happens(0.2);
    const fence = `coord.fence('${grant.name}', ${grant.token})`;
    const write =
      `INSERT INTO fenced SELECT ${run.random.int(1, ROW_COUNT)}, ${id}, ${grant.token}, ${unlocks} ` +
      `${isBlock ? '' : `WHERE ${fence} `}ON CONFLICT (id) DO UPDATE ` +
      'SET write_id = excluded.write_id, token = excluded.token, unlocks = excluded.unlocks';
    const progress = { isCommitting: false };
    const block = async (): Promise<void> => {
      await client.query(`SELECT ${fence}`);
      await client.query(write);
      if (unlocks) await client.query(`SELECT coord.unlock('${grant.name}', ${grant.token})`);
      if (run.happens(0.35)) await leases.oversleep(this.#lease, run.pick([0, 500]));
      progress.isCommitting = true;
    };
    const outcome = await (isBlock
      ? client.transaction(block, [STALE_FENCING_TOKEN])
      : attempt(client, write, [STALE_FENCING_TOKEN]));
    run.defer(() => {
      const { length } = fenced.changes.filter(({ row }) => row?.write_id === id);
      requireCommits(length, outcome, `fenced write ${id}`);
    });
    if (!hasFailedWith(outcome, STALE_FENCING_TOKEN)) return;
    if (progress.isCommitting) reached('coord: a commit was refused for its stale token');
    locks.refused(grant);
    this.#grant = undefined;
  }

  /** Returns the statement's value. Notes it if the lease turns out to have ended. */
  async #useLease(text: string): Promise<string | undefined> {
    const outcome = await attempt(this.#client, text, [LEASE_ENDED]);
    if (hasFailedWith(outcome, LEASE_ENDED)) this.#lease.refusedMs ??= this.#run.nowMs;
    return firstValue(outcome);
  }
}
