/**
 * Counts the costs of a workload on saturated nodes, whose clients never pause. The CPU time
 * follows from the nodes' counters, so the results do not depend on the real machine.
 */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import { rangesOf } from '../layouts/layouts.ts';
import { CostModel } from '../machines/cost-model.ts';
import { perTransaction } from '../scale/calibration.ts';
import type { DataSet, Scenario } from '../scale/data-sets.ts';
import { DATA_SETS } from '../scale/data-sets.ts';
import { simulateCluster } from '../scale/simulated-run.ts';
import type { Measurement } from './shortcut-costs.ts';

/** This many keep the busiest node at work for about 95% of the time. */
const CLIENTS_PER_NODE = 4;

/** Every insert takes a value from one ordered sequence. The tenant comes first in the key, so the rows spread. */
const EVENTS: DataSet = {
  title: 'Events',
  scenarios: [
    {
      name: 'event',
      title: 'insert with an identity column',
      client(_index, random, parts) {
        const statement = { name: 'event', text: 'INSERT INTO events VALUES ($1)' };
        return {
          run: (session) =>
            session.execute(statement, [`${random.between(1, parts)}`]).then(() => 'event'),
        };
      },
    },
  ],
  async load(session, parts) {
    const starts = Array.from({ length: parts }, (_, i) => `(${i + 1})`);
    await session.query(
      'CREATE TABLE events (tenant int, id bigint GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (tenant, id))',
    );
    await session.query(`ALTER TABLE events SPLIT AT VALUES ${starts.join()}`);
  },
  partRanges: async (sql, parts) => (await rangesOf(sql)).slice(-parts),
  check: () => Promise.resolve([]),
};

const BUSY_DATA = [...DATA_SETS, EVENTS];

export const BUSY_WORKLOADS: readonly Scenario[] = BUSY_DATA.flatMap(({ scenarios }) => scenarios);

export async function measureBusy(
  scenario: Scenario,
  nodes: number,
  shortcutsOff: Shortcut[],
): Promise<Measurement> {
  const data = must(BUSY_DATA.find(({ scenarios }) => scenarios.includes(scenario)));
  const { samples, violations } = await simulateCluster(
    data,
    [scenario],
    { nodes, isSplit: true },
    {
      clientsPerNode: CLIENTS_PER_NODE,
      seconds: 0,
      warmUpSeconds: 0,
      latency: undefined,
      shortcutsOff,
      timerOf: (machines) => new CostModel(machines),
    },
  );
  if (violations.length > 0) throw new QuorateError('bench', violations.join('; '));
  const sample = must(samples.get(scenario));
  const countOf = (name: string): number => perTransaction(sample, (node) => node.counters[name]);
  const clients = CLIENTS_PER_NODE * nodes;
  const concurrent = {
    // Each client always has one transaction in progress.
    milliseconds: (clients * sample.simulatedMs) / sample.operations,
    messages: countOf('netMessagesSent'),
    entries: countOf('raftProposed'),
    'socket writes': countOf('socketWrites'),
  };
  return { clients, concurrent };
}
