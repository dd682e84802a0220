/**
 * Decides which subscriptions this node runs. While one is enabled, every node reads the claims once a second.
 *
 * The leader of the claims' range takes a subscription that has no claim, so its commits start out close to their
 * position row. It also asks each claiming node whether it still runs its subscriptions, and takes them over otherwise.
 * Only the leader does that, because a node that cannot reach the leader cannot commit either. So no heartbeats are
 * written, and a partition between two other nodes moves nothing. A wrong decision costs a restart of the worker, and
 * never a duplicate row (SUB-1).
 */
import { untilAborted } from '../../../base/cancellation.ts';
import { QuorateError } from '../../../base/errors.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { SubscriptionStatus } from '../../../base/subscription-status.ts';
import { databaseWithOid } from '../../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES } from '../../catalog/roles/roles-descriptor.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import { subscriptionKey } from '../../catalog/store/catalog-keys.ts';
import { resumeHint, summaryOf } from './subscription-errors.ts';
import type { Claim } from '../../catalog/replication/subscription-rows.ts';
import type { SubscriptionWorker } from './worker-api.ts';
import { knownRoles } from '../../login/login.ts';
import type { SharedState } from '../../session/node/shared-state.ts';
import type { SessionTimer } from '../../exec/session-env.ts';
import { SubscriptionClaims } from './subscription-claims.ts';
import type { RunnerPorts, RunnerReport } from './subscription-runner.ts';
import { SubscriptionRunner } from './subscription-runner.ts';
import { REPLICATION_QUESTIONS } from '../questions.ts';

const TICK_MS = 1000;
/** The interval instead of `TICK_MS` while an enabled subscription seems to have no worker. */
const URGENT_TICK_MS = 250;
/** A subscription is taken over when its node has been down, or has said that it does not run it, for this long. */
const VACANT_MS = 1000;
/** A node that is connected but silent gets this long, because it may only be busy with a large commit. */
const SILENT_MS = 10_000;
/** How long a drain or a shutdown waits for the workers to end and for the claims to be released. */
const HAND_OVER_MS = 2000;

type Node = Pick<SharedState, 'catalogCache' | 'env' | 'kv' | 'nodeRoles'>;

export class SubscriptionScheduler {
  /** The state of the first database. */
  readonly #node: Node;
  readonly #claims: SubscriptionClaims;
  readonly #worker: SubscriptionWorker;
  readonly #stopping = new AbortController();
  readonly #runners = new Map<number, SubscriptionRunner>();
  /** Undefined until the scheduler is started. */
  #log: RunnerPorts['log'] | undefined;
  #roles = INITIAL_ROLES;
  #seen: ReadonlyMap<number, Claim | undefined> = new Map();
  /** Since when each subscription has seemed to have no worker under this claim, on the monotonic clock. */
  #vacancies = new Map<number, { readonly token: string | undefined; readonly sinceMs: number }>();
  #timer: SessionTimer | undefined;
  #tick: 'idle' | 'running' | 'again' = 'idle';
  #isDraining = false;

  constructor(node: Node, worker: SubscriptionWorker) {
    this.#node = node;
    this.#claims = new SubscriptionClaims(node.kv, node.catalogCache);
    this.#worker = worker;
    node.kv.peers.onQuestion(REPLICATION_QUESTIONS.subscriptions, () => this.#ownReports());
  }

  start(log: RunnerPorts['log']): void {
    this.#log = log;
    this.#wake();
  }

  onRoles(roles: RolesDescriptor): void {
    if (subscriptionsOf(roles).length + subscriptionsOf(this.#roles).length > 0) this.#wake();
  }

  /** Ends this node's workers and releases their claims, so that other nodes continue at once. Never rejects. */
  async drain(): Promise<void> {
    this.#isDraining = true;
    if (this.#runners.size === 0) return;
    const { env, kv } = this.#node;
    const timeout = new AbortController();
    const timer = env.scheduler.after(HAND_OVER_MS, () => timeout.abort());
    const released = [...this.#runners].map(async ([oid, runner]) => {
      runner.abort();
      await runner.ended;
      await this.#claims.release(oid, ({ node }) => node === kv.nodeId, timeout.signal);
    });
    await untilAborted(Promise.allSettled(released), timeout.signal).catch(() => undefined);
    timer.cancel();
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.cancel();
    return this.drain();
  }

  /** Returns what a node says about the subscriptions that it runs, or undefined if it does not answer. */
  async reportsOf(node: NodeId): Promise<readonly RunnerReport[] | undefined> {
    const { kv } = this.#node;
    if (node === kv.nodeId) return this.#ownReports();
    return kv.peers.askPeer(node, REPLICATION_QUESTIONS.subscriptions, {});
  }

  /** Returns the subscriptions that this node runs, and all that are stopped. It waits for nothing. */
  status(): readonly SubscriptionStatus[] {
    return subscriptionsOf(this.#roles).flatMap((subscription): SubscriptionStatus[] => {
      const { oid, name } = subscription;
      const database = databaseWithOid(this.#roles, subscription.database)?.name ?? '';
      const stop = this.#seen.get(oid)?.stop;
      if (stop !== undefined) {
        const hint = resumeHint(subscription, stop);
        return [{ database, name, state: 'stopped', error: summaryOf(stop), hint }];
      }
      const report = this.#runners.get(oid)?.report();
      if (report === undefined) return [];
      const { phase, error, lagMs } = report;
      const state = phase === 'connecting' ? 'retrying' : phase;
      return [{ database, name, state, lagMs, error: error && summaryOf(error) }];
    });
  }

  #ownReports(): RunnerReport[] {
    return [...this.#runners.values()].map((runner) => runner.report());
  }

  #wake(): void {
    if (this.#log === undefined || this.#stopping.signal.aborted) return;
    if (this.#tick !== 'idle') this.#tick = 'again';
    else void this.#runTicks(this.#log);
  }

  async #runTicks(log: RunnerPorts['log']): Promise<void> {
    this.#timer?.cancel();
    this.#tick = 'running';
    const pauseMs = await this.#schedule(log).catch((error: unknown) => {
      if (!(error instanceof QuorateError) && !this.#stopping.signal.aborted)
        log.warn({ error: String(error) }, 'subscription: could not schedule the workers');
      return TICK_MS;
    });
    const isRequested = (this.#tick as string) === 'again';
    this.#tick = 'idle';
    if (isRequested) this.#wake();
    else if (pauseMs !== undefined && !this.#stopping.signal.aborted)
      this.#timer = this.#node.env.scheduler.after(pauseMs, () => this.#wake());
  }

  /** Returns the time until the next look at the claims, or undefined if only DDL can change them. */
  async #schedule(log: RunnerPorts['log']): Promise<number | undefined> {
    const { signal } = this.#stopping;
    this.#roles = await knownRoles(this.#node);
    const all = subscriptionsOf(this.#roles);
    const oids = all.map(({ oid }) => oid);
    this.#seen = oids.length === 0 ? new Map() : await this.#claims.read(oids, signal);
    for (const [oid, runner] of this.#runners)
      if (this.#seen.get(oid)?.node !== this.#node.kv.nodeId) runner.abort();
    const wanted = all.filter(({ oid, isEnabled }) => isEnabled && !this.#seen.get(oid)?.stop);
    const answers = new Map<NodeId, Promise<readonly RunnerReport[] | undefined>>();
    const before = this.#vacancies;
    this.#vacancies = new Map();
    for (const subscription of wanted) {
      const { oid, skipLsn } = subscription;
      if (this.#runners.has(oid)) {
        if (skipLsn !== undefined) this.#claims.clearPassedSkip(oid, signal).catch(() => undefined);
        continue;
      }
      const claim = this.#seen.get(oid);
      const graceMs = await this.#graceMs(oid, claim, answers);
      if (graceMs === undefined) continue;
      const nowMs = this.#node.env.clock.monotonicMs();
      const known = before.get(oid);
      const sinceMs = known !== undefined && known.token === claim?.token ? known.sinceMs : nowMs;
      this.#vacancies.set(oid, { token: claim?.token, sinceMs });
      if (nowMs - sinceMs >= graceMs) await this.#takeOver(subscription, claim, log);
    }
    if (this.#vacancies.size > 0) return URGENT_TICK_MS;
    return wanted.length > 0 ? TICK_MS : undefined;
  }

  /** Returns how long to wait before taking a subscription that does not run here, or undefined to leave it. */
  async #graceMs(
    oid: number,
    claim: Claim | undefined,
    answers: Map<NodeId, Promise<readonly RunnerReport[] | undefined>>,
  ): Promise<number | undefined> {
    const { kv } = this.#node;
    const isLeader = kv.leaderOf(subscriptionKey(oid)) === kv.nodeId;
    if (claim === undefined) return this.#isDraining ? undefined : isLeader ? 0 : VACANT_MS;
    const { node } = claim;
    if (node === kv.nodeId) return 0;
    if (!isLeader) return undefined;
    const reports = await answers.getOrInsertComputed(node, () => this.reportsOf(node));
    if (reports !== undefined)
      return reports.some((each) => each.oid === oid) ? undefined : VACANT_MS;
    return kv.nodes().some(({ nodeId, isUp }) => nodeId === node && isUp) ? SILENT_MS : VACANT_MS;
  }

  async #takeOver(
    { oid }: Subscription,
    seen: Claim | undefined,
    log: RunnerPorts['log'],
  ): Promise<void> {
    const { signal } = this.#stopping;
    const wasDraining = this.#isDraining;
    if (wasDraining) return this.#claims.release(oid, ({ token }) => token === seen?.token, signal);
    const taken = await this.#claims.take(oid, seen, signal);
    // A drain that has begun meanwhile releases the claim at the next tick.
    if (taken === undefined || this.#isDraining) return;
    const { subscription, token } = taken;
    log.info(
      { subscription: subscription.name, database: subscription.database },
      'subscription: starting',
    );
    const { clock, scheduler } = this.#node.env;
    const ports = { clock, scheduler, log, claims: this.#claims, worker: this.#worker };
    const runner = new SubscriptionRunner(ports, subscription, token);
    this.#runners.set(oid, runner);
    void runner.ended.then(() => {
      this.#runners.delete(oid);
      this.#wake();
    });
  }
}
