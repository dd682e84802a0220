/**
 * The interface of a simulator workload, which defines what clients do and which invariants must hold. Built-in
 * workloads are in `workloads/`. A custom workload is a module whose default export is a `Workload`. A workload must
 * take all randomness from its context, or the run cannot be reproduced from its seed.
 */
import type { BulkSizes } from '../../../base/bulk-sizes.ts';
import type { Random } from '../../../base/env/env.ts';
import { QuorateError } from '../../../base/errors.ts';
import type { SimClient } from './client.ts';
import type { EmbeddedCluster } from './cluster.ts';
import type { CommitLog } from './feeds/commit-log.ts';
import type { Recorder } from './recorder.ts';

export interface WorkloadContext {
  readonly random: Random;
  /** The history shared by all workloads. It is checked for strict serializability at the end of the run. */
  readonly history: Recorder;
  readonly cluster: EmbeddedCluster;
  /** Every write that a replica has applied. It may be empty unless the workload sets `usesCommits`. */
  readonly commits: CommitLog;
  /** Whether the faults have ended. Clients continue for ten more seconds. */
  readonly hasHealed: () => boolean;
  /** Waits for `ms` milliseconds of virtual time. */
  readonly pause: (ms: number) => Promise<void>;
  /** Fails the run with an invariant violation. */
  readonly fail: (message: string) => never;
}

export interface Workload {
  readonly name: string;
  /** Number of clients that run `step` concurrently. */
  readonly clients: number;
  /** Whether the run shrinks size thresholds so that a few dozen rows take the bulk code paths (see small-bulk.ts). */
  readonly isBulk?: boolean;
  /** Overrides single thresholds, which is much cheaper than `isBulk`. */
  readonly sizes?: Partial<BulkSizes>;
  /** Whether the run must record its commits in `WorkloadContext.commits`. */
  readonly usesCommits?: boolean;
  /** Runs once, before any fault is injected. */
  setUp(client: SimClient, context: WorkloadContext): Promise<void>;
  /** Performs one unit of client work. Throwing an error that a client need not expect fails the run. */
  step(client: SimClient, context: WorkloadContext): Promise<void>;
  /** Returns statements that split the workload's tables further. The `split` fault picks one at random. */
  splits?(random: Random): readonly string[];
  /** Lets background work catch up and ends it, so that the cluster can settle. Runs once the clients have stopped. */
  finish?(client: SimClient, context: WorkloadContext): Promise<void>;
  /** Verifies the final state, after the cluster has healed and all clients have stopped. */
  check?(client: SimClient, context: WorkloadContext): Promise<void>;
}

export class Violation extends QuorateError<'violation'> {
  override readonly name = 'Violation';

  constructor(message: string) {
    super('violation', message);
  }
}
