/**
 * Runs the scripts of the application workloads with pgbench, on Quorate and on PostgreSQL with two standbys, at READ
 * COMMITTED and with its default planner settings. Each application is loaded once per side.
 */
import { must } from '../../base/assert.ts';
import { DEFAULT_NODE_COUNT } from '../driver/cluster.ts';
import { runSql } from '../driver/queries.ts';
import type { Endpoint } from '../driver/target.ts';
import type { ToolOutcome } from '../peers/pgbench.ts';
import { runPgbench, scriptFiles, sumOutcomes } from '../peers/pgbench.ts';
import type { Runner } from '../runner.ts';
import type { Application, Runs, Script } from '../workloads/applications/application.ts';
import { checkApplication } from '../workloads/applications/application.ts';
import { SHOP } from '../workloads/applications/shop.ts';
import { WEBAPP } from '../workloads/applications/webapp.ts';
import type { CellRun, Group, Limits, Sample } from './benchmark-target.ts';
import { toolSample } from './benchmark-target.ts';
import type { SqlSystem } from './postgres-comparison.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

interface Concurrency {
  readonly clients: number;
  readonly limits: Limits;
}

const MANY_CLIENTS: Concurrency = { clients: 15, limits: { bar: 0.8, aim: 1.5 } };
const ONE_CLIENT: Concurrency = { clients: 1, limits: { bar: 0.5, aim: 1 } };

/** Each transaction runs a random one of the scripts. */
async function measureScripts(
  application: Application,
  scripts: readonly Script[],
  clients: number,
  runner: Runner,
  system: SqlSystem,
  run: CellRun,
): Promise<Sample> {
  const { name, tables, data } = application;
  const runs = runner.once(`the runs of ${name} on ${system}`, () => new Map<Script, Runs>());
  const countedRuns = () => new Map([...runs].filter(([, { failed }]) => !Number.isNaN(failed)));
  const { endpoints } = await runner.load(await serverOf(runner, system), {
    name,
    load: (_, target) => runSql(target, ...tables, ...data, 'vacuum analyze'),
    check: (session) => checkApplication(session, application, countedRuns()),
  });
  const args = [
    '-M',
    'extended',
    ...scriptFiles(
      runner.directory(),
      scripts.map(({ text }) => text),
    ),
  ];
  // A mix does not report the runs of each script, so it checks only the invariants.
  const script = scripts.length === 1 ? must(scripts[0]) : { name: 'mix', text: '' };
  return toolSample(run, async (seconds) => {
    const { succeeded = 0, failed = 0 } = runs.get(script) ?? {};
    // If pgbench ends with an error, the number of the script's runs stays unknown.
    runs.set(script, { succeeded: NaN, failed: NaN });
    const outcome = await (clients > 1
      ? runPgbench(endpoints, { script: args, clients, seconds })
      : runOnEachNodeInTurn(endpoints, args, seconds));
    runs.set(script, { succeeded: succeeded + outcome.succeeded, failed: failed + outcome.failed });
    return outcome;
  });
}

/**
 * Runs one client for an equal time on each node, because its rate depends on which ranges its node leads. PostgreSQL's
 * primary gets all the turns. pgbench accepts only whole seconds.
 */
async function runOnEachNodeInTurn(
  nodes: readonly Endpoint[],
  script: readonly string[],
  seconds: number,
): Promise<ToolOutcome> {
  const run = { script, clients: 1, seconds: Math.ceil(seconds / DEFAULT_NODE_COUNT) };
  const turns: ToolOutcome[] = [];
  for (let turn = 0; turn < DEFAULT_NODE_COUNT; turn++) {
    turns.push(await runPgbench([must(nodes[turn % nodes.length])], run));
  }
  const sum = sumOutcomes(turns);
  return { ...sum, throughput: sum.throughput / DEFAULT_NODE_COUNT };
}

function groupOf(application: Application, concurrencies: readonly Concurrency[]): Group {
  return application.scripts.flatMap((script) =>
    concurrencies.map(({ clients, limits }) => {
      const name = `${application.name}-${script.name}-c${clients}`;
      const title = `${application.name} ${script.name}, c${clients}`;
      // The faster side inserts more rows, which would slow down its reads if they ran afterward.
      const phase = script.isReadOnly ? 0 : 1;
      return againstPostgres(
        { name, title, limits, phase, unit: 'per second', needs: ['pgbench'] },
        (...on) => measureScripts(application, [script], clients, ...on),
      );
    }),
  );
}

/** A mix has a group of its own, because it would invalidate the totals of the single scripts. */
function mixOf(application: Application, { clients, limits }: Concurrency): Group {
  const name = `${application.name}-mix-c${clients}`;
  const title = `${application.name}, all scripts mixed, c${clients}`;
  return [
    againstPostgres({ name, title, limits, unit: 'per second', needs: ['pgbench'] }, (...on) =>
      measureScripts(application, application.scripts, clients, ...on),
    ),
  ];
}

export const APPLICATION_GROUPS: readonly Group[] = [
  groupOf(WEBAPP, [MANY_CLIENTS, ONE_CLIENT]),
  mixOf(WEBAPP, MANY_CLIENTS),
  groupOf(SHOP, [MANY_CLIENTS]),
];
