/**
 * The oracle of the simulator: Quorate's SQL layer in this process, with every shortcut off. It has no plan cache, no
 * lifted literals, no row programs, no latest reads and no buffered inserts. It runs on `LocalKv`, which neither
 * defers updates nor reserves reads. Nothing runs concurrently, so it never retries, replays or validates a filter.
 */
import { Planner } from '../../sql/plan/planner.ts';
import type { Plan, PlanRequest } from '../../sql/plan/statement-planner.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { SqlServer } from '../../src/app/pgwire/server.ts';
import { seededRandom, silentLogger } from '../../src/app/sim/world.ts';
import { Counters } from '../../base/counters.ts';
import type { Dialer } from '../../base/env/dialer.ts';
import type { Env } from '../../base/env/env.ts';
import { nodeClock } from '../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../base/env/node/node-scheduler.ts';
import type { SocketHandlers } from '../../base/env/sockets.ts';
import type { Work } from '../../base/work.ts';
import { LocalKv } from '../support/local-kv.ts';
import type { Endpoint } from './connection.ts';
import { ResponsiveClock } from '../../base/responsive-clock.ts';

class PlainPlanner extends Planner {
  override *plan(request: PlanRequest): Work<Plan> {
    const plan = yield* super.plan(request);
    return Object.assign(plan, {
      program: undefined,
      isLatestRead: false,
      prefersCustomPlan: true,
      classify: undefined,
    });
  }
}

/** Returns the endpoint of a new, empty database. */
export function referenceEndpoint(counters = new Counters()): Endpoint {
  // Every reading of the wall clock is later than the one before.
  let wallMs = nodeClock.wallMs();
  const env: Env = {
    clock: { ...nodeClock, wallMs: () => ++wallMs },
    responsive: new ResponsiveClock(nodeClock, nodeScheduler),
    random: seededRandom(1),
    scheduler: nodeScheduler,
    log: silentLogger,
    counters,
  };
  const kv = new LocalKv({ after: (delayMs, fn) => nodeScheduler.after(delayMs, fn) });
  const sessions = new SqlSessionFactory(kv, env, { planner: new PlainPlanner(), plansMax: 0 });
  const listen = [{ host: '127.0.0.1', port: 0 }];
  const dialer = dialerOf(new SqlServer(env, sessions, { listen, connectionsMax: 100 }));
  return {
    dialer,
    scheduler: nodeScheduler,
    host: '',
    port: 0,
    user: 'quorate',
    database: 'quorate',
  };
}

/** Connects to the server in memory. */
function dialerOf(server: SqlServer): Dialer {
  const unsupported = (): Promise<never> => Promise.reject(new Error('TLS is not supported'));
  const ignore = (): void => undefined;
  return {
    readPem: unsupported,
    systemRoots: () => '',
    dial(_address, client) {
      let handlers: SocketHandlers | undefined;
      const end = (): void => client.onClose('the server closed the connection');
      server.accept({
        address: '127.0.0.1',
        remote: '127.0.0.1:1',
        local: '127.0.0.1:1',
        canEncrypt: false,
        encrypt: unsupported,
        write(bytes) {
          client.onData(Buffer.from(bytes));
          return true;
        },
        bufferedBytes: () => 0,
        pause: ignore,
        resume: ignore,
        end,
        destroy: end,
        setHandlers: (given) => (handlers = given),
      });
      return {
        write: (bytes) => handlers?.onData(Buffer.from(bytes)),
        pause: ignore,
        resume: ignore,
        close: () => handlers?.onClose(),
        encrypt: unsupported,
      };
    },
  };
}
