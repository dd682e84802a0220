/**
 * `quorate bench scale` measures what a transaction costs as the cluster grows. Each database is loaded into three nodes
 * with one range, and then into a new cluster of each size with its ranges spread evenly.
 */
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import type { ScaleFlags } from '../../src/bin/cli/bench-commands.ts';
import { chosen } from '../chosen.ts';
import type { QuorateTarget } from '../driver/cluster.ts';
import { portsOf } from '../driver/cluster.ts';
import { REAL_CLOCK, sqlOf } from '../driver/database.ts';
import { latencyOf } from '../driver/latency.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement } from '../driver/result.ts';
import type { Target } from '../driver/target.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { REPLICAS, evenLeaders, placeLeaders } from '../layouts/layouts.ts';
import { spreadRanges, startWithThreeReplicas } from '../layouts/real-cluster.ts';
import type { Workload } from '../workload.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import { DATA_SETS } from './data-sets.ts';
import { LEGEND, formatScenario } from './report.ts';

const NODES_MAX = 24;
const RETRIES_MAX = 20;
/** The part of `--warmup` that precedes each measurement. It lets new sessions prepare their statements. */
const REWARM_SHARE = 0.15;
const BASELINE = `${REPLICAS} nodes, one range`;

interface ClusterResult {
  readonly measured: ReadonlyMap<Scenario, Measurement>;
  readonly violations: readonly string[];
}

export async function runScaleCommand(flags: ScaleFlags): Promise<number> {
  const sizes = [...new Set(flags.nodes.split(',').map(nodeCountOf))];
  const offered = DATA_SETS.flatMap(({ scenarios }) => scenarios);
  const wanted = chosen('--only', flags.only, offered);
  print(LEGEND);
  let exitCode = 0;
  for (const data of DATA_SETS) {
    const scenarios = data.scenarios.filter((scenario) => wanted.includes(scenario));
    if (scenarios.length === 0) continue;
    const baselines = [...new Set(scenarios.map((each) => each.baseline ?? each))];
    const results = new Map([[BASELINE, await measureCluster(data, baselines, undefined, flags)]]);
    for (const nodes of sizes)
      results.set(`${nodes} nodes, split`, await measureCluster(data, scenarios, nodes, flags));
    for (const scenario of scenarios) {
      const samples = [...results].map(([layout, { measured }]) => {
        const sample = measured.get(scenario) ?? measured.get(must(scenario.baseline));
        return [layout, must(sample)] as const;
      });
      print(`${scenario.name}: ${scenario.title}\n${formatScenario(new Map(samples))}`);
    }
    for (const [layout, { violations }] of results) {
      for (const violation of violations) print(`WRONG on ${layout}: ${violation}`);
      if (violations.length > 0) exitCode = 1;
    }
  }
  return exitCode;
}

function nodeCountOf(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= REPLICAS && count <= NODES_MAX) return count;
  throw new QuorateError(
    'config',
    `--nodes takes numbers from ${REPLICAS} to ${NODES_MAX}, not "${text}"`,
  );
}

/** Measures scenarios on a new cluster. If `size` is undefined, it has three nodes and one range. */
async function measureCluster(
  data: DataSet,
  scenarios: readonly Scenario[],
  size: number | undefined,
  flags: ScaleFlags,
): Promise<ClusterResult> {
  const [nodes, isSplit] = [size ?? REPLICAS, size !== undefined];
  const names = scenarios.map(({ name }) => name).join(', ');
  process.stderr.write(`measuring ${names} on ${isSplit ? `${nodes} nodes` : BASELINE}\n`);
  const latency = latencyOf(flags);
  const cluster = await startWithThreeReplicas({ nodes, latency, ...portsOf(flags) });
  const { target } = cluster;
  try {
    await withSession(target, async (session) => {
      await data.load(session, isSplit);
      await spreadRanges(REAL_CLOCK, sqlOf(session), nodes);
    });
    const options = {
      clients: flags.clients,
      retriesMax: RETRIES_MAX,
      isLoading: false,
      isChecking: false,
    };
    // The nodes share the cores. Each gets the same CPU time to compile its code, whatever the size of the cluster.
    const warmUpSeconds = (flags.warmup * nodes) / REPLICAS;
    if (isSplit) await placeTenants(target, data);
    await measure(target, workloadOf(scenarios), { ...options, warmUpSeconds, seconds: 0 });
    const measured = new Map<Scenario, Measurement>();
    for (const scenario of scenarios) {
      const tenants = isSplit ? await placeTenants(target, data) : [];
      const entry = scenario.isAtLeader === true ? atLeaders(target, tenants) : target;
      const window = { warmUpSeconds: flags.warmup * REWARM_SHARE, seconds: flags.seconds };
      measured.set(
        scenario,
        await measure(entry, workloadOf([scenario]), { ...options, ...window }),
      );
    }
    return { measured, violations: await withSession(target, (session) => data.check(session)) };
  } finally {
    await cluster.stop();
  }
}

/** Gives every node equally many tenants to lead, or else equally many ranges. Returns the tenants' ranges. */
function placeTenants(target: QuorateTarget, data: DataSet): Promise<readonly RangePlace[]> {
  return withSession(target, async (session) => {
    const sql = sqlOf(session);
    const ids = (await data.tenantRanges(sql)).map(({ id }) => id);
    await placeLeaders(REAL_CLOCK, sql, (ranges) => {
      const used = ranges.filter(({ id }) => ids.length === 0 || ids.includes(id));
      return evenLeaders(used, target.nodes.length);
    });
    return data.tenantRanges(sql);
  });
}

/** Returns a target that connects client `i` to the leader of range `i`, wrapping around. */
function atLeaders(target: QuorateTarget, ranges: readonly RangePlace[]): Target {
  return {
    name: target.name,
    endpoints: target.endpoints,
    connect: (index) => target.connect(must(ranges[index % ranges.length]?.leader) - 1),
    observe: () => target.observe(),
    sampleRss: () => target.sampleRss(),
  };
}

/** Returns a workload that runs a random mix of the scenarios. Its data set loads and checks the tables. */
function workloadOf(scenarios: readonly Scenario[]): Workload {
  return {
    name: scenarios.map(({ name }) => name).join(),
    summary: scenarios.map(({ title }) => title).join('; '),
    load: () => Promise.resolve(),
    client: (index, _count, random) => {
      const clients = scenarios.map((scenario) => scenario.client(index, random));
      return {
        run: (session) => must(clients[random.between(0, clients.length - 1)]).run(session),
      };
    },
    check: () => Promise.resolve([]),
  };
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
