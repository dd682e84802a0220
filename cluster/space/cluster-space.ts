/**
 * Assembles the components that reclaim a node's disk space, and the calls through which SQL reaches them on all nodes.
 * Nodes of older versions do not answer these calls, so drop records are kept until those nodes are upgraded.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Span } from '../../src/base/span.ts';
import { KvError } from '../../src/base/kv/kv-errors.ts';
import type { DroppedSpan, PurgeProgress, SpaceAdmin } from '../../src/base/kv/space-admin.ts';
import type { CallPorts, NodeCall } from '../placement/node-calls.ts';
import { nodeCall } from '../placement/node-calls.ts';
import { DroppedSpans } from './dropped-spans.ts';
import type { ReclaimerPorts } from './space-reclaimer.ts';
import { SpaceReclaimer } from './space-reclaimer.ts';

export interface SpacePorts extends CallPorts, Omit<ReclaimerPorts, 'dropped'> {
  readonly peers: () => readonly NodeId[];
}

/** Time allowed for new GC thresholds to be committed, and applied at the followers. */
const APPLY_MS = 400;
/** VACUUM waits this long for another node. After that, the node continues in the background. */
const VACUUM_MAX_MS = 600_000;

export class ClusterSpace implements SpaceAdmin {
  readonly reclaimer: SpaceReclaimer;
  readonly #ports: SpacePorts;
  readonly #purge: NodeCall<readonly DroppedSpan[], readonly boolean[]>;
  readonly #raise: NodeCall<null, boolean>;
  readonly #vacuum: NodeCall<readonly Span[] | null, boolean>;

  constructor(ports: SpacePorts) {
    const { store, mvcc } = ports;
    const dropped = new DroppedSpans(store, mvcc);
    this.#ports = ports;
    this.reclaimer = new SpaceReclaimer({ ...ports, dropped });
    this.#purge = nodeCall(ports, 'space.purge', (spans: readonly DroppedSpan[]) =>
      dropped.request(spans),
    );
    this.#raise = nodeCall(ports, 'space.raise', () =>
      [...store.groups()].map(({ replica }) => replica.raiseThresholdNow()).includes(true),
    );
    const vacuum = (spans: readonly Span[] | null): Promise<boolean> =>
      this.reclaimer.vacuum(spans ?? undefined).then(() => true);
    this.#vacuum = nodeCall(ports, 'space.vacuum', vacuum, VACUUM_MAX_MS);
  }

  async purge(spans: readonly DroppedSpan[]): Promise<PurgeProgress> {
    const nodes = this.#nodes();
    const answers = await Promise.all(nodes.map((node) => this.#purge(node, spans)));
    return {
      isRemoved: spans.map((_, i) =>
        answers.every((answer) => answer === undefined || answer[i] === true),
      ),
      silent: nodes.filter((_, i) => answers[i] === undefined),
    };
  }

  vacuum(spans: readonly Span[] | undefined, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = (): void => reject(new KvError('cancelled', 'cancelled'));
      if (signal.aborted) {
        cancel();
        return;
      }
      signal.addEventListener('abort', cancel, { once: true });
      this.#vacuumAll(spans)
        .finally(() => signal.removeEventListener('abort', cancel))
        .then(resolve, reject);
    });
  }

  async #vacuumAll(spans: readonly Span[] | undefined): Promise<void> {
    const raised = await this.#callAllNodes(this.#raise, null);
    if (raised.includes(true)) await this.#ports.env.scheduler.sleep(APPLY_MS);
    await this.#callAllNodes(this.#vacuum, spans ?? null);
  }

  #callAllNodes<Q, A>(call: NodeCall<Q, A>, question: Q): Promise<(A | undefined)[]> {
    return Promise.all(this.#nodes().map((node) => call(node, question)));
  }

  #nodes(): NodeId[] {
    return [this.#ports.self, ...this.#ports.peers()];
  }
}
