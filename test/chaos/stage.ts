/** The running cluster and the tools that every scenario of the chaos test gets. */
import type { Random } from '../../base/env/env.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import type { Availability } from './availability.ts';
import type { ChaosClients } from './clients.ts';

export interface Stage {
  readonly cluster: ProcessCluster;
  readonly clients: ChaosClients;
  readonly availability: Availability;
  readonly random: Random;
  readonly print: (text: string) => void;
}
