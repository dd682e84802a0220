/**
 * Moves one consumer from node to node. It opens a feed, reads for a while, sometimes stalls, and resumes elsewhere
 * from its resolved timestamp. It checks what holds for every kind of feed:
 *
 * - No commit is applied at or below a resolved timestamp afterwards (FEED-1, FEED-2).
 * - A delivered commit is published, so a read that begins later sees it (FEED-3).
 * - A snapshot at a resolved timestamp equals the applied commits, and so the first snapshot plus the feed.
 * - With a protection, no GC threshold passes the protected timestamp, and nothing is ever too old (FEED-6).
 */
import { isQuorum } from '../../../../cluster/clock/acceptors.ts';
import { SYSTEM_SPAN } from '../../../../base/kv/keyspace.ts';
import type { KvRow, KvTxn } from '../../../../base/kv/kv-txn.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { formatKey, spanContains, type Key, type Span } from '../../../../base/span.ts';
import { TS_MAX, TS_ZERO, type Timestamp } from '../../../../base/timestamp.ts';
import type { EmbeddedCluster } from '../cluster.ts';
import { Violation } from '../workload.ts';
import type { CommitLog } from './commit-log.ts';
import type { Consumer, Delivery } from './consumer.ts';
import { NodeVisit } from './node-visit.ts';

export interface SubscriptionContext {
  readonly cluster: EmbeddedCluster;
  readonly log: CommitLog;
  /** While `calm`, subscriptions only follow their feeds: they neither stall, nor read, nor write. */
  readonly phase: () => 'faults' | 'calm' | 'over';
  readonly fail: (error: unknown) => void;
}

const VISIT_MAX_MS = 4000;
/** Longer than the retention of the runs that have a short one. */
const STALL_MAX_MS = 8000;

export class Subscription {
  readonly #context: SubscriptionContext;
  readonly #consumer: Consumer;
  readonly #owner: string | undefined;
  /** The feed has delivered `(#start, resolved]`. Both are 0 until it has a start. */
  #start = TS_ZERO;
  resolved = TS_ZERO;
  #protectedTs = TS_MAX;

  /** `owner` names the subscription's protection, if it has one. */
  constructor(context: SubscriptionContext, consumer: Consumer, owner?: string) {
    this.#context = context;
    this.#consumer = consumer;
    this.#owner = owner;
    context.log.listeners.push((key, ts) => this.#checkNotResolved(key, ts));
  }

  async run(): Promise<void> {
    const { cluster, phase } = this.#context;
    const { random } = cluster.world;
    while (phase() !== 'over') {
      try {
        await this.#atAnyNode((visit) => this.#follow(visit));
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (this.#owner !== undefined)
          throw new Violation(`a protected feed failed after ${this.resolved}: ${error.message}`);
        this.#start = TS_ZERO;
        this.resolved = TS_ZERO;
      }
      const isStalling = phase() === 'faults' && random.next() < 0.2;
      const pauseMs = random.int(10, isStalling ? STALL_MAX_MS : 100);
      await new Promise<void>((resolve) => cluster.world.after(pauseMs, resolve));
    }
  }

  checkThresholds(): void {
    for (const { id, node } of this.#context.cluster.alive()) {
      for (const { rangeId, state } of node?.store.groups() ?? []) {
        if (state.threshold <= this.#protectedTs) continue;
        throw new Violation(
          `node ${id} has the GC threshold ${state.threshold} for range ${rangeId}, above the protection at ${this.#protectedTs}`,
        );
      }
    }
  }

  #atAnyNode(work: (visit: NodeVisit) => Promise<void>): Promise<void> {
    const { cluster } = this.#context;
    const alive = cluster.alive();
    const machine = alive[cluster.world.random.int(0, Math.max(0, alive.length - 1))];
    return NodeVisit.run(cluster.world, machine, work);
  }

  async #follow(visit: NodeVisit): Promise<void> {
    const { cluster, phase } = this.#context;
    const { world } = cluster;
    // A feed that is far behind reads many tiny pages before it delivers anything, and a new feed would start over.
    visit.keepsWaiting = () => phase() === 'calm';
    if (this.resolved === TS_ZERO) await this.#begin(visit);
    const next = await this.#consumer.open(visit, this.resolved, world.random.next() < 0.7);
    const endMs = world.nowMs + world.random.int(1, VISIT_MAX_MS);
    do this.#receive(await next());
    while (world.nowMs < endMs && phase() !== 'over');
    if (phase() !== 'faults') return;
    if (world.random.next() < 0.3) await this.#checkSnapshot(visit);
    const [owner, ts] = [this.#owner, this.resolved];
    if (owner === undefined || world.random.next() < 0.3) return;
    // Even a call that fails may have advanced the protection.
    this.#protectedTs = ts;
    const isLive = await visit.call(() => visit.kv.protections.advance(owner, ts, visit.signal));
    if (!isLive) throw new Violation(`the protection "${owner}" was lost`);
  }

  async #begin(visit: NodeVisit): Promise<void> {
    const owner = this.#owner;
    this.#start = await (owner === undefined
      ? visit.inTransaction(async (txn) => txn.pinSnapshot())
      : visit.call(() => visit.kv.protections.protect(owner, visit.signal)));
    this.resolved = this.#start;
    if (owner !== undefined) this.#protectedTs = this.#start;
  }

  #receive({ resolved, newest }: Delivery): void {
    if (resolved < this.resolved)
      throw new Violation(`a resolved timestamp fell from ${this.resolved} to ${resolved}`);
    this.resolved = resolved;
    if (newest === undefined) return;
    this.#checkPublished(newest);
    const { cluster, phase, fail } = this.#context;
    if (phase() !== 'faults' || cluster.world.random.next() >= 0.05) return;
    this.#atAnyNode(async (visit) => {
      const snapshot = await visit.inTransaction(async (txn) => {
        await txn.get(SYSTEM_SPAN.start, undefined);
        return txn.snapshotTs ?? TS_ZERO;
      });
      if (snapshot >= newest) return;
      throw new Violation(`a read at ${snapshot} began after a feed had delivered ${newest}`);
    }).catch((error: unknown) => {
      if (!(error instanceof KvError)) fail(error);
    });
  }

  /** Checks that no gather could return less than `ts`. A real read would rarely hit that moment. */
  #checkPublished(ts: Timestamp): void {
    const nodes = this.#context.cluster.alive().flatMap(({ node }) => node ?? []);
    const [acceptors] = nodes
      .map(({ clock }) => clock.acceptors)
      .sort((a, b) => b.generation - a.generation);
    const isBehind = (id: number): boolean =>
      nodes.some((node) => node.id === id && node.waitsFor === undefined && node.hlc.read() < ts);
    if (acceptors !== undefined && isQuorum(acceptors, isBehind))
      throw new Violation(`a feed delivered the commit at ${ts} before it was published`);
  }

  #checkNotResolved(key: Key, ts: Timestamp): void {
    if (ts <= this.#start || ts > this.resolved) return;
    if (!this.#consumer.spans.some((span) => spanContains(span, key))) return;
    this.#context.fail(
      new Violation(
        `key ${formatKey(key)} was committed at ${ts}, after a feed had resolved ${this.resolved}`,
      ),
    );
  }

  async #checkSnapshot(visit: NodeVisit): Promise<void> {
    const { log } = this.#context;
    const ts = this.resolved;
    if (ts > visit.kv.now()) return;
    for (const span of this.#consumer.spans) {
      const found = await visit.inTransaction((txn) => scan(txn, span), ts);
      const rows = found.filter(({ key }) => !log.isFence(key));
      if (describe(rows) === describe(log.rowsAt(span, ts))) continue;
      throw new Violation(`the snapshot at ${ts} differs from what a feed delivered up to there`);
    }
  }
}

async function scan(txn: KvTxn, span: Span): Promise<KvRow[]> {
  const found: KvRow[] = [];
  const cursor = txn.scan(span, undefined);
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
    found.push(...rows);
  }
  return found;
}

function describe(rows: readonly KvRow[]): string {
  return JSON.stringify(rows.map(({ key, value }) => [key, Buffer.from(value).toString('hex')]));
}
