/** Looks up a teaching scenario by name and plays it to produce a replay. */
import { must } from '../../../../base/assert.ts';
import type { Replay, ScenarioName } from '../../console/replay.ts';
import { SCENARIOS } from '../../console/replay.ts';
import { deadCoordinator, deadCoordinatorEarly, fencing, minority } from './node-scenarios.ts';
import { paxosBesideRaft } from './paxos-scenario.ts';
import { figure7, figure8, figure8Committed, splitVote } from './raft-scenarios.ts';
import type { Scenario } from './scenario.ts';

const SCRIPTS: Readonly<Record<ScenarioName, Scenario>> = {
  'split-vote': splitVote,
  'figure-7': figure7,
  'figure-8': figure8,
  'figure-8-committed': figure8Committed,
  paxos: paxosBesideRaft,
  minority,
  'dead-coordinator': deadCoordinator,
  'dead-coordinator-early': deadCoordinatorEarly,
  fencing,
};

export async function playScenario(name: ScenarioName): Promise<Replay> {
  const script = SCRIPTS[name];
  const steps = await script.play();
  const chosen = must(steps[0]).picture.details.map(({ id }) => id);
  return { title: SCENARIOS[name], about: script.about, chosen, steps };
}
