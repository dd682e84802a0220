/**
 * Assembles the components that reclaim a node's disk space, and the calls through which SQL reaches them on all nodes.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { Span } from '../../base/span.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { PROTECTIONS_SPAN } from '../../base/kv/protection-rows.ts';
import type {
  CheckedNode,
  DroppedSpan,
  LargeValueFault,
  PurgeProgress,
  SpaceAdmin,
} from '../../base/kv/space-admin.ts';
import { DroppedSpans } from './dropped-spans.ts';
import { OrphanRemover } from './orphan-remover.ts';
import type { ReclaimerPorts } from './space-reclaimer.ts';
import { SpaceReclaimer } from './space-reclaimer.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import { ProtectionFollower, type FollowerPorts } from './protections/protection-follower.ts';
import { ProtectionMonitor } from './protections/protection-monitor.ts';
import type { KeptHistory } from '../../base/kv/feed-status.ts';
import { largeValueFaults } from './large-value-check.ts';
import { run } from '../../base/steps.ts';

export interface SpacePorts extends Omit<ReclaimerPorts, 'dropped'> {
  readonly kv: FollowerPorts['kv'] & Pick<KvClient, 'clockHistory' | 'now'>;
  readonly gossip: FollowerPorts['gossip'];
  readonly feedRetentionMs: number;
  readonly self: NodeId;
  readonly transport: Transport;
  readonly peers: () => readonly NodeId[];
}

/** Time allowed for new GC thresholds to be committed, and applied at the followers. */
const APPLY_MS = 400;
/** How long VACUUM waits for the current protections. After that it frees what the known ones allow. */
const CATCH_UP_MS = 1000;

export class ClusterSpace implements SpaceAdmin {
  readonly dropped: DroppedSpans;
  readonly reclaimer: SpaceReclaimer;
  readonly orphans: OrphanRemover;
  readonly follower: ProtectionFollower;
  readonly monitor: ProtectionMonitor;
  readonly #ports: SpacePorts;
  /** Concurrent requests share one check. */
  #checking: Promise<LargeValueFault[]> | undefined;

  constructor(ports: SpacePorts) {
    const { store, mvcc, transport } = ports;
    const dropped = new DroppedSpans(store, mvcc);
    this.#ports = ports;
    this.dropped = dropped;
    this.reclaimer = new SpaceReclaimer({ ...ports, dropped });
    this.orphans = new OrphanRemover(ports);
    this.follower = new ProtectionFollower(ports);
    this.monitor = new ProtectionMonitor({
      env: ports.env,
      retentionMs: ports.feedRetentionMs,
      follower: this.follower,
      protections: ports.kv.protections,
      now: () => ports.kv.now(),
      ageMsOf: (ts) => ports.kv.clockHistory().ageMsOf(ts),
      leadsRows: () => store.groupAt(PROTECTIONS_SPAN.start)?.raft.isLeader === true,
      isDiskNearlyFull: () => ports.disk.isInNearlyFullRange,
      hasGarbageAbove: (ts) => this.reclaimer.hasGarbageAbove(ts),
      onFatal: ports.onFatal,
    });
    transport.register(MESSAGES.spacePurge, (spans) => dropped.request(spans));
    transport.register(MESSAGES.spaceRaise, () => this.#raiseThresholds());
    transport.register(MESSAGES.spaceCheck, () => (this.#checking ??= this.#check()));
    transport.register(MESSAGES.spaceVacuum, (spans) =>
      this.reclaimer.vacuum(spans ?? undefined).then(() => true as const),
    );
  }

  async purge(spans: readonly DroppedSpan[]): Promise<PurgeProgress> {
    const nodes = this.#nodes();
    const answers = await this.#ports.transport.askAll(nodes, MESSAGES.spacePurge, spans);
    return {
      isRemoved: spans.map((_, i) =>
        answers.every((answer) => answer === undefined || answer[i] === true),
      ),
      silent: nodes.filter((_, i) => answers[i] === undefined),
    };
  }

  vacuum(spans: readonly Span[] | undefined, signal: AbortSignal): Promise<void> {
    return unlessCanceled(signal, () => this.#vacuumAll(spans));
  }

  checkLargeValues(signal: AbortSignal): Promise<readonly CheckedNode[]> {
    return unlessCanceled(signal, async () => {
      const nodes = this.#nodes();
      const answers = await this.#ports.transport.askAll(nodes, MESSAGES.spaceCheck, null);
      return nodes.map((nodeId, i) => ({ nodeId, faults: answers[i] }));
    });
  }

  #check(): Promise<LargeValueFault[]> {
    const check = async (): Promise<LargeValueFault[]> => run(largeValueFaults(this.#ports));
    return check().finally(() => (this.#checking = undefined));
  }

  keptHistory(): readonly KeptHistory[] {
    return this.monitor.list();
  }

  async #vacuumAll(spans: readonly Span[] | undefined): Promise<void> {
    const { env, transport } = this.#ports;
    const raised = await transport.askAll(this.#nodes(), MESSAGES.spaceRaise, null);
    if (raised.includes(true)) await env.scheduler.sleep(APPLY_MS);
    await transport.askAll(this.#nodes(), MESSAGES.spaceVacuum, spans ?? null);
  }

  /** Returns true if a range that this node leads has proposed a higher GC threshold. */
  async #raiseThresholds(): Promise<boolean> {
    const { env, store } = this.#ports;
    await Promise.race([this.follower.catchUp(), env.scheduler.sleep(CATCH_UP_MS)]);
    return [...store.groups()].map(({ replica }) => replica.raiseThresholdNow()).includes(true);
  }

  #nodes(): NodeId[] {
    return [this.#ports.self, ...this.#ports.peers()];
  }
}

function unlessCanceled<T>(signal: AbortSignal, start: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = (): void => reject(new KvError('cancelled', 'cancelled'));
    if (signal.aborted) {
      cancel();
      return;
    }
    signal.addEventListener('abort', cancel, { once: true });
    start()
      .finally(() => signal.removeEventListener('abort', cancel))
      .then(resolve, reject);
  });
}
