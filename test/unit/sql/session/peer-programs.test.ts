/**
 * Tests row programs that another node sends. An unknown statement is planned in the background, so that later
 * executions can use the plan.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { Work } from '../../../../base/work.ts';
import { must } from '../../../../base/assert.ts';
import { Counters } from '../../../../base/counters.ts';
import type { ProgramRunner, RowProgram, SchemaListener } from '../../../../base/kv/kv-client.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { nodeRandom } from '../../../../base/env/node/node-random.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { silentLogger } from '../../../../src/app/sim/world.ts';
import { Planner } from '../../../../sql/plan/planner.ts';
import type { Plan, PlanRequest } from '../../../../sql/plan/statement-planner.ts';
import { SqlSessionFactory } from '../../../../sql/node/session-factory.ts';
import { LocalKv } from '../../../support/local-kv.ts';

/** One store that the SQL layers of two nodes share. */
class PairKv extends LocalKv {
  readonly runners: ProgramRunner[] = [];
  readonly listeners: SchemaListener[] = [];
  readonly programs: Uint8Array[] = [];

  override onProgram(runner?: ProgramRunner): void {
    if (runner !== undefined) this.runners.push(runner);
  }

  override onSchemaChange(listener?: SchemaListener): void {
    if (listener !== undefined) this.listeners.push(listener);
  }

  override runAtLeader(
    program: RowProgram,
    signal: AbortSignal,
  ): ReturnType<LocalKv['runAtLeader']> {
    const bytes = program.encode();
    if (bytes !== undefined) this.programs.push(bytes);
    return super.runAtLeader(program, signal);
  }
}

class WatchedPlanner extends Planner {
  onPlanned: ((plan: Plan) => void) | undefined;

  override *plan(request: PlanRequest): Work<Plan> {
    const plan = yield* super.plan(request);
    this.onPlanned?.(plan);
    return plan;
  }
}

const CREATE = 'CREATE TABLE t (k int PRIMARY KEY, v int)';
const UPSERT = 'INSERT INTO t VALUES (1, 1) ON CONFLICT (k) DO UPDATE SET v = t.v + 1';

/**
 * Sets up a gateway and a receiving node. `run` executes the gateway's row program at the receiver, and returns whether
 * it ran.
 */
async function setUp(statement = UPSERT): Promise<{
  kv: PairKv;
  planner: WatchedPlanner;
  run: (bytesLeftOut?: number) => Promise<boolean>;
}> {
  const env = {
    clock: nodeClock,
    random: nodeRandom,
    scheduler: nodeScheduler,
    log: silentLogger,
    counters: new Counters(),
  };
  const kv = new PairKv({ after: (delayMs, fn) => nodeScheduler.after(delayMs, fn) });
  const planner = new WatchedPlanner();
  const gateway = new SqlSessionFactory(kv, env, { planner: new Planner() });
  new SqlSessionFactory(kv, env, { planner });
  const session = await gateway.open({
    user: 'u',
    database: 'quorate',
    processId: 1,
    onFatal: () => undefined,
    parameters: new Map(),
  });
  for (const text of [CREATE, statement, statement]) {
    await session.simpleQuery(text, new CollectingSink(() => session.format()));
  }
  const program = must(kv.programs.at(-1));
  const run = async (bytesLeftOut = 0): Promise<boolean> => {
    const txn = kv.begin({ txnMaxBytes: 1000, signal: new AbortController().signal });
    const hasRun = await must(kv.runners[1])(
      program.subarray(0, program.length - bytesLeftOut),
      txn,
    );
    txn.rollback();
    // Background planning does no I/O, so a few event-loop iterations are enough to finish it.
    for (let turns = 0; turns < 10; turns++) await nextTurn();
    return hasRun !== false;
  };
  return { kv, planner, run };
}

describe('a statement from another node', () => {
  it('is planned on first use, so that later requests can run', async () => {
    const { run } = await setUp();
    expect([await run(), await run(), await run()]).toEqual([false, true, true]);
  });

  it.each([
    ['2', true],
    ['extract(year FROM now())', false],
  ])(
    'runs without the clock, which older releases do not send, unless it needs it: %s',
    async (value, runs) => {
      const { run } = await setUp(`${UPSERT} + ${value}`);
      const clockBytes = 8 + 8 + 1 + 'UTC'.length;
      expect([await run(), await run(), await run(clockBytes)]).toEqual([false, true, runs]);
    },
  );

  it('is planned again if its plan was invalidated before its first use', async () => {
    const { kv, planner, run } = await setUp();
    planner.onPlanned = () => {
      planner.onPlanned = undefined;
      queueMicrotask(() => void must(kv.listeners[1])(undefined));
    };
    expect([await run(), await run(), await run()]).toEqual([false, false, true]);
  });
});
