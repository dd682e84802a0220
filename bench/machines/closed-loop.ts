/** Clients of simulated machines. Each starts its next operation when the previous one has ended. */
import { SessionWorker } from '../driver/client.ts';
import { usageBetween } from '../driver/observe.ts';
import { SeededRandom } from '../driver/random.ts';
import type { NodeUsage } from '../driver/result.ts';
import type { Client, Random } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import type { Machines } from './machines.ts';

const CONFLICTS: ReadonlySet<string> = new Set(['40001', '40P01']);
/** An operation that conflicts more often than this fails the run, which might otherwise never end. */
const RETRIES_MAX = 1000;

export interface Load {
  readonly clients: number;
  readonly client: (index: number, random: Random) => Client;
  /** Returns the node to which a client connects. By default, the clients are spread evenly. */
  readonly nodeOf?: ((index: number) => number) | undefined;
}

export interface Sample {
  readonly operations: number;
  /** The attempts that ended with a serialization conflict or a deadlock. Each is retried. */
  readonly conflicts: number;
  readonly simulatedMs: number;
  readonly nodes: readonly NodeUsage[];
}

export class ClosedLoop {
  /** Receives the duration of each successful operation, including its retries. */
  onSuccess: ((ms: number) => void) | undefined;
  readonly #machines: Machines;
  readonly #ended: Promise<unknown>;
  #failure: { readonly error: unknown } | undefined;
  #succeeded = 0;
  #conflicts = 0;
  #isStopped = false;
  #paused: Promise<void> | undefined;

  constructor(machines: Machines, load: Load) {
    this.#machines = machines;
    const clients = Array.from({ length: load.clients }, (_, index) =>
      this.#runClient(load, index).catch((error: unknown) => (this.#failure ??= { error })),
    );
    this.#ended = Promise.all(clients);
  }

  /** Advances virtual time until `isDone` returns true. Throws the first error of a client, other than a conflict. */
  async runUntil(isDone: () => boolean): Promise<void> {
    const { world } = this.#machines.simulated.cluster;
    await world.run(Infinity, () => this.#failure !== undefined || isDone());
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  run(operations: number): Promise<void> {
    const end = this.#succeeded + operations;
    return this.runUntil(() => this.#succeeded >= end);
  }

  /** Measures the next `operations`, and further ones until `realSeconds` have passed. */
  async measure(operations: number, realSeconds = 0): Promise<Sample> {
    const { simulated } = this.#machines;
    const [before, fromMs] = [this.#machines.observe(), simulated.nowMs()];
    const [succeeded, conflicts] = [this.#succeeded, this.#conflicts];
    const endMs = performance.now() + 1000 * realSeconds;
    await this.runUntil(
      () => this.#succeeded >= succeeded + operations && performance.now() >= endMs,
    );
    return {
      operations: this.#succeeded - succeeded,
      conflicts: this.#conflicts - conflicts,
      simulatedMs: simulated.nowMs() - fromMs,
      nodes: usageBetween(before, this.#machines.observe()),
    };
  }

  /** Advances virtual time by `ms`, during which no operation starts. */
  async pause(ms: number): Promise<void> {
    const { simulated } = this.#machines;
    await simulated.run((this.#paused = simulated.sleep(ms)));
    this.#paused = undefined;
  }

  /** Lets the operations in progress finish, and closes the sessions. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#machines.simulated.run(this.#ended);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #runClient({ client, nodeOf }: Load, index: number): Promise<void> {
    const machines = this.#machines;
    const node = nodeOf?.(index) ?? 1 + (index % machines.count);
    // A second load on the same tables must not draw the rows that the first one has left in the caches.
    const random = new SeededRandom(Math.floor(machines.simulated.nowMs()), index);
    const session = await machines.connect(node);
    const worker = new SessionWorker(client(index, random), random, session, () =>
      machines.connect(node),
    );
    let [startMs, retries] = [0, 0];
    while (!this.#isStopped) {
      if (this.#paused !== undefined) await this.#paused;
      if (retries === 0) startMs = machines.simulated.nowMs();
      try {
        await worker.run();
        this.#succeeded++;
        this.onSuccess?.(machines.simulated.nowMs() - startMs);
        retries = 0;
      } catch (error) {
        if (!(error instanceof SqlFailure) || !CONFLICTS.has(error.sqlState)) throw error;
        if (++retries > RETRIES_MAX) throw error;
        this.#conflicts++;
        worker.rewind();
      }
    }
    worker.close();
  }
}
