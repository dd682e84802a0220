/**
 * The types of a replay, a recorded simulation that can be viewed step by step, and the list of scenarios. The
 * simulator produces replays (src/app/sim/replay), the player shows them (page/replay), and a node only passes them on.
 * This file depends on none of the three.
 */
import type { ClusterSnapshot } from './cluster-snapshot.ts';

export interface Replay {
  readonly title: string;
  /** Introductory paragraphs, shown before the first step. */
  readonly about: readonly string[];
  /** The checker's description of the violated invariant, if the run failed. */
  readonly violation?: string | undefined;
  /** The ranges whose logs are shown initially. */
  readonly chosen: readonly number[];
  /** Never empty. */
  readonly steps: readonly ReplayStep[];
}

export interface ReplayStep {
  readonly caption: string;
  /** The step's virtual time. Absent in scenarios that are driven by a script instead of a clock. */
  readonly atMs?: number | undefined;
  /** Marks a step that the user can jump to. `evidence` marks an event that is part of the violation. */
  readonly mark?: 'fault' | 'evidence' | 'violation' | undefined;
  /** The cluster at this step. Its descriptions are shown after `caption`, and may be empty. */
  readonly picture: ClusterSnapshot;
  readonly boards: readonly StateTable[];
}

/** A table of state that the cluster snapshot does not cover, such as the clients or a Paxos instance. */
export interface StateTable {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export const SCENARIOS = {
  'split-vote': 'A split vote in a leader election',
  'figure-7': 'A new leader repairs six inconsistent logs (Raft, figure 7)',
  'figure-8': 'An entry on a majority is still not committed (Raft, figure 8)',
  'figure-8-committed':
    'Committing an entry from an earlier term (Raft, figure 8, alternative ending)',
  paxos: 'Paxos and Raft compared on the same network',
  minority: 'A client on the minority side of a network partition',
  'dead-coordinator': 'Two-phase commit: the coordinator crashes after all participants prepare',
  'dead-coordinator-early':
    'Two-phase commit: the coordinator crashes before all participants prepare',
  fencing: 'A fencing token stops a paused lock holder',
} as const;

export const SEED_MAX = 0xffffffff;

export type ScenarioName = keyof typeof SCENARIOS;

export function isScenario(name: string): name is ScenarioName {
  return Object.hasOwn(SCENARIOS, name);
}
