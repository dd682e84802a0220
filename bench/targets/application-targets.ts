/**
 * Runs the scripts of the application workloads with pgbench, on Quorate and on PostgreSQL with two standbys, at READ
 * COMMITTED and with its default planner settings. Each application is loaded once per side.
 */
import fs from 'node:fs';
import path from 'node:path';
import { must } from '../../base/assert.ts';
import { withSession } from '../driver/measure.ts';
import type { Endpoint } from '../driver/target.ts';
import type { PgbenchOutcome } from '../peers/pgbench.ts';
import { runPgbench, sumPgbenchOutcomes, whyNoPgbench } from '../peers/pgbench.ts';
import { temporaryDirectory } from '../peers/programs.ts';
import type { Application, Runs, Script } from '../workloads/applications/application.ts';
import { checkApplication } from '../workloads/applications/application.ts';
import { SHOP } from '../workloads/applications/shop.ts';
import { WEBAPP } from '../workloads/applications/webapp.ts';
import type { Cell, Group, Limits } from './benchmark-target.ts';
import type { Side } from './postgres-comparison.ts';
import { SIDES, cellName, targetOf, throughputTargetOf } from './postgres-comparison.ts';
import type { Resources } from './resources.ts';
import { NODES } from './resources.ts';

interface Concurrency {
  readonly clients: number;
  readonly limits: Limits;
}

const MANY_CLIENTS: Concurrency = { clients: 15, limits: { bar: 0.8, aim: 1.5 } };
const ONE_CLIENT: Concurrency = { clients: 1, limits: { bar: 0.5, aim: 1 } };

/** An application's data on one side, with the script runs that have changed it. */
class Deployment {
  readonly #side: Side;
  readonly #resources: Resources;
  readonly #application: Application;
  readonly #runs = new Map<Script, Runs>();
  /** Scripts whose pgbench ended with an error, so that the number of their runs is unknown. */
  readonly #uncounted = new Set<Script>();

  static of(resources: Resources, application: Application, side: Side): Deployment {
    const deployment = new Deployment(resources, application, side);
    return resources.own(deployment.#loadStep, () => deployment);
  }

  private constructor(resources: Resources, application: Application, side: Side) {
    this.#resources = resources;
    this.#application = application;
    this.#side = side;
  }

  async run(script: Script, clients: number, seconds: number): Promise<PgbenchOutcome> {
    await this.#resources.once(this.#loadStep, () => this.#load());
    const { endpoints } = await targetOf(this.#resources, this.#side);
    try {
      const outcome = await runScript(endpoints, script, clients, seconds);
      const { succeeded = 0, failed = 0 } = this.#runs.get(script) ?? {};
      this.#runs.set(script, {
        succeeded: succeeded + outcome.succeeded,
        failed: failed + outcome.failed,
      });
      return outcome;
    } catch (error) {
      this.#uncounted.add(script);
      throw error;
    }
  }

  async check(): Promise<string[]> {
    if (!this.#resources.isDone(this.#loadStep)) return [];
    const runs = new Map([...this.#runs].filter(([script]) => !this.#uncounted.has(script)));
    const violations = await withSession(await targetOf(this.#resources, this.#side), (session) =>
      checkApplication(session, this.#application, runs),
    );
    return violations.map((violation) => `${this.#loadStep}: ${violation}`);
  }

  get #loadStep(): string {
    return `${this.#application.name} on ${this.#side}`;
  }

  async #load(): Promise<void> {
    const { tables, data } = this.#application;
    await withSession(await targetOf(this.#resources, this.#side), async (session) => {
      for (const sql of [...tables, ...data, 'vacuum analyze']) await session.query(sql);
    });
  }
}

async function runScript(
  nodes: readonly Endpoint[],
  { name, text }: Script,
  clients: number,
  seconds: number,
): Promise<PgbenchOutcome> {
  const { dir, remove } = temporaryDirectory('quorate-bench-script-');
  try {
    const file = path.join(dir, `${name}.sql`);
    fs.writeFileSync(file, `${text}\n`);
    const script = ['-M', 'extended', '-f', file];
    if (clients > 1) return await runPgbench(nodes, { script, clients, seconds });
    return await runOnEachNodeInTurn(nodes, script, seconds);
  } finally {
    remove();
  }
}

/**
 * Runs one client for an equal time on each node, because its rate depends on which ranges its node leads. PostgreSQL's
 * primary gets all the turns. pgbench accepts only whole seconds.
 */
async function runOnEachNodeInTurn(
  nodes: readonly Endpoint[],
  script: readonly string[],
  seconds: number,
): Promise<PgbenchOutcome> {
  const run = { script, clients: 1, seconds: Math.ceil(seconds / NODES) };
  const turns: PgbenchOutcome[] = [];
  for (let turn = 0; turn < NODES; turn++) {
    turns.push(await runPgbench([must(nodes[turn % nodes.length])], run));
  }
  const sum = sumPgbenchOutcomes(turns);
  return { ...sum, throughput: sum.throughput / NODES };
}

function cellOf(
  name: string,
  application: Application,
  side: Side,
  script: Script,
  clients: number,
): Cell {
  return {
    name: cellName(name, side),
    // The faster side inserts more rows, which would slow down its reads if they ran afterward.
    phase: script.isReadOnly ? 0 : 1,
    measure: async (resources, { warmUpSeconds, seconds }) => {
      const deployment = Deployment.of(resources, application, side);
      if (warmUpSeconds >= 1) await deployment.run(script, clients, warmUpSeconds);
      const { throughput, failed } = await deployment.run(script, clients, seconds);
      return { value: throughput, failed, violations: [] };
    },
  };
}

function groupOf(application: Application, concurrencies: readonly Concurrency[]): Group {
  const comparisons = application.scripts.flatMap((script) =>
    concurrencies.map(({ clients, limits }) => ({
      name: `${application.name}-${script.name}-c${clients}`,
      title: `${application.name} ${script.name}, c${clients}`,
      script,
      clients,
      limits,
    })),
  );
  return {
    cells: comparisons.flatMap(({ name, script, clients }) =>
      SIDES.map((side) => cellOf(name, application, side, script, clients)),
    ),
    targets: comparisons.map(({ name, title, limits }) =>
      throughputTargetOf({ name, title, limits, missing: whyNoPgbench }),
    ),
    check: async (resources) => {
      const violations: string[] = [];
      for (const side of SIDES)
        violations.push(...(await Deployment.of(resources, application, side).check()));
      return violations;
    },
  };
}

export const APPLICATION_GROUPS: readonly Group[] = [
  groupOf(WEBAPP, [MANY_CLIENTS, ONE_CLIENT]),
  groupOf(SHOP, [MANY_CLIENTS]),
];
