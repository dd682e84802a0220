/** Tests the cancellation of pipelined statements. */
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import type { LatestGet } from '../../../../base/kv/kv-client.ts';
import { Counters } from '../../../../base/counters.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { nodeRandom } from '../../../../base/env/node/node-random.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { silentLogger } from '../../../../src/app/sim/world.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { Planner } from '../../../../sql/plan/planner.ts';
import { SqlSessionFactory } from '../../../../sql/node/session-factory.ts';
import { LocalKv } from '../../../support/local-kv.ts';

/** A store whose leader is unreachable: batched latest reads hang until they are canceled. */
class SilentKv extends LocalKv {
  override latestGets(_gets: readonly LatestGet[], signal?: AbortSignal): Promise<never> {
    return new Promise((_, reject) => {
      signal?.addEventListener('abort', () => reject(new KvError('cancelled', 'cancelled')));
    });
  }
}

describe('a pipeline of reads', () => {
  it('fails the first with 57014 when canceled, and continues with the rest', async () => {
    const env = {
      clock: nodeClock,
      random: nodeRandom,
      scheduler: nodeScheduler,
      log: silentLogger,
      counters: new Counters(),
    };
    const kv = new SilentKv({ after: (delayMs, fn) => nodeScheduler.after(delayMs, fn) });
    const session = await new SqlSessionFactory(kv, env, { planner: new Planner() }).open({
      user: 'u',
      database: 'quorate',
      processId: 1,
      onFatal: () => undefined,
      parameters: new Map(),
    });
    const newSink = (): CollectingSink => new CollectingSink(() => session.format());
    await session.simpleQuery(
      'CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1)',
      newSink(),
    );
    await session.parse('get', 'SELECT k FROM t WHERE k = $1', []);
    session.bind('', 'get', [1]);
    await session.execute('', 0, true, newSink());
    await session.sync();
    const output: (string | undefined)[] = [];
    let sink = newSink();
    const get = { statement: 'get', parameters: [1] };
    const running = session.pipeline([get, get], {
      begin: () => (sink = newSink()),
      end: (error) => {
        output.push(error instanceof SqlError ? error.sqlState : sink.results[0]?.tag);
        return true;
      },
    });
    session.cancel();
    await running;
    expect(output).toEqual(['57014', 'SELECT 1']);
  });
});
