/**
 * Clients of etcd's Lease, Lock and Election services. A candidate that is reported as the leader must have the single
 * lowest create revision at the revision of the response. So no revision has two leaders.
 */
import type { KeyValue } from '../../../../../sql/coord/keys/key-requests.ts';
import { reached } from '../../../../../base/sim-hooks/probe.ts';
import type { Headed, LeaderKey, LeaseWithTtl } from '../../../etcd/etcd-api.ts';
import { hasFailedWith, inCallback, requireEqual } from './coord-run.ts';
import { failureOf } from './etcd-nodes.ts';
import { NO_LEASE, keyRange, putOf, txnOf, type EtcdSetting } from './key-clients.ts';
import { keysIn, plain, type ModelKey } from './key-model.ts';
import type { HeldLease } from './lease-checker.ts';

const NAME = Buffer.from('e');
const CANDIDATES = keyRange('e/', 'e0');
const TTL_SECONDS = 2;

export class Candidates {
  readonly #setting: EtcdSetting;
  /** The number of Lock calls with each lease. Such a call rewrites an existing entry, and keeps its value. */
  readonly #lockCalls = new Map<bigint, number>();

  constructor(setting: EtcdSetting) {
    this.#setting = setting;
  }

  /** Takes a lease, and competes with it until it is revoked, abandoned or lost. */
  async compete(): Promise<void> {
    const { run, nodes, leases, granted } = this.#setting;
    await run.pauseUpTo(300);
    const sentMs = run.nowMs;
    const grant = await nodes.call((api, call) =>
      api.leaseGrant({ id: 0n, ttl: TTL_SECONDS }, call),
    );
    if (grant.kind !== 'ok') return;
    const lease = leases.granted(grant.value.id, TTL_SECONDS * 1000, sentMs);
    granted.push(lease);
    for (let left = run.random.int(1, 3); left > 0 && lease.refusedMs === undefined; left--) {
      await Promise.all([this.#lead(lease), this.#renew(lease)]);
    }
    if (run.happens(0.5)) return;
    lease.revokedMs = run.nowMs;
    await nodes.call((api, call) => api.leaseRevoke({ id: lease.id }, call), [NO_LEASE]);
  }

  /** Asks for the leader, and then observes the election for a while. */
  async observe(): Promise<void> {
    const { run, nodes, keys } = this.#setting;
    await nodes.connect(nodes.anyNode(), async (connection) => {
      const start = keys.begin();
      const asked = await connection(
        (api, call) => api.leader({ name: NAME }, call),
        ['no leader'],
      );
      if (asked.kind === 'ok') {
        keys.noteRevision(asked.value.header.revision, 'the leader of an election', start);
        this.#requireLeader(asked.value, asked.value.kv);
      }
      const observing = connection((api, call) => {
        const send = (response: Headed & { kv: KeyValue }): boolean => {
          this.#requireLeader(response, response.kv);
          return true;
        };
        const end = (error: unknown): void => inCallback(() => failureOf(error));
        return api
          .observe({ send, end, drained: () => Promise.resolve() }, call)
          .onRequest({ name: NAME });
      });
      await Promise.race([observing, run.pauseUpTo(4000)]);
    });
    await run.pauseUpTo(500);
  }

  async #renew(lease: HeldLease): Promise<void> {
    const { run, nodes, leases } = this.#setting;
    await (run.happens(0.3) ? leases.oversleep(lease) : run.pauseUpTo(1500));
    const sentMs = run.nowMs;
    const outcome = await nodes.call(
      (api, call) =>
        new Promise<LeaseWithTtl>((resolve, reject) => {
          const send = (response: LeaseWithTtl): boolean => {
            resolve(response);
            return true;
          };
          const responses = { send, end: reject, drained: () => Promise.resolve() };
          void api.leaseKeepAlive(responses, call).onRequest({ id: lease.id });
        }),
    );
    if (outcome.kind !== 'ok') return;
    if (outcome.value.ttl > 0) lease.renewedMs = sentMs;
    else lease.refusedMs ??= run.nowMs;
  }

  async #lead(lease: HeldLease): Promise<void> {
    const { run, nodes, keys } = this.#setting;
    const leader = await this.#win(lease);
    if (leader === undefined) return;
    reached('etcd: a candidate won an election');
    await run.pauseUpTo(600);
    const { key, rev } = leader;
    if (rev !== 0 && run.happens(0.5)) await this.#proclaim(leader);
    if (run.happens(0.2)) return;
    const start = keys.begin();
    const outcome = await nodes.call((api, call) =>
      rev === 0 ? api.unlock({ key }, call) : api.resign({ leader }, call),
    );
    if (outcome.kind === 'ok')
      keys.noteRevision(outcome.value.header.revision, 'a resignation', start);
  }

  /** Waits for a while to win by Campaign or by Lock. Lock does not return the create revision, so `rev` is then 0. */
  async #win(lease: HeldLease): Promise<LeaderKey | undefined> {
    const { run, nodes, keys } = this.#setting;
    const request = { name: NAME, lease: lease.id, value: Buffer.from(`c${run.newId()}`) };
    const isLock = run.happens(0.4);
    if (isLock) this.#lockCalls.set(lease.id, (this.#lockCalls.get(lease.id) ?? 0) + 1);
    const start = keys.begin();
    let winner: LeaderKey | undefined;
    await nodes.connect(nodes.anyNode(), async (connection) => {
      const waiting = connection(
        async (api, call) => {
          if (!isLock) return api.campaign(request, call);
          const { header, key } = await api.lock(request, call);
          return { header, leader: { name: NAME, key, rev: 0, lease: lease.id } };
        },
        [NO_LEASE, 'session is expired'],
      );
      const outcome = await Promise.race([waiting, run.pauseUpTo(3000)]);
      if (outcome === undefined) return;
      if (hasFailedWith(outcome, NO_LEASE)) lease.refusedMs ??= run.nowMs;
      if (outcome.kind !== 'ok') return;
      const { key, rev } = (winner = outcome.value.leader);
      keys.noteRevision(outcome.value.header.revision, 'the end of a campaign', start);
      this.#requireLeader(outcome.value, isLock ? { key } : { key, createRevision: rev });
    });
    return winner;
  }

  async #proclaim(leader: LeaderKey): Promise<void> {
    const { run, nodes, keys } = this.#setting;
    const value = Buffer.from(`p${run.newId()}`);
    const start = keys.begin();
    const refusals = ['not leader', NO_LEASE];
    const outcome = await nodes.call(
      (api, call) => api.proclaim({ leader, value }, call),
      refusals,
    );
    keys.unanswered(value, outcome, () => this.#lockCalls.get(leader.lease) ?? 0);
    if (outcome.kind !== 'ok') return;
    keys.wrote(txnOf(putOf(leader.key, value, leader.lease)), outcome.value.header.revision, start);
    this.#requireLeader(outcome.value, { key: leader.key, createRevision: leader.rev });
  }

  /** Compares the fields that `reported` has. */
  #requireLeader({ header: { revision } }: Headed, reported: Partial<KeyValue>): void {
    const { run, keys } = this.#setting;
    run.defer(() => {
      const queue = keysIn(keys.model.keysAt(revision), CANDIDATES);
      const lowest = Math.min(...queue.map(({ createRevision }) => createRevision));
      const leaders = queue.filter(({ createRevision }) => createRevision === lowest);
      const reportedKey = { ...leaders[0], ...(plain(reported) as Partial<ModelKey>) };
      requireEqual([reportedKey], leaders, `the list of leaders at ${revision}`);
    });
  }
}
