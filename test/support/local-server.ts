/**
 * A test server with the real wire protocol and SQL layer on a loopback socket, backed by `LocalKv` instead of a
 * cluster.
 */
import { Counters } from '../../base/counters.ts';
import type { LogFields } from '../../base/env/env.ts';
import { nodeClock } from '../../base/env/node/node-clock.ts';
import { nodeRandom } from '../../base/env/node/node-random.ts';
import { nodeScheduler } from '../../base/env/node/node-scheduler.ts';
import { PublisherClient } from '../../src/app/client/publisher/publisher-client.ts';
import { tcpDialer } from '../../base/env/node/net/tcp-dialer.ts';
import { clientSockets } from '../../base/env/node/net/tcp-sockets.ts';
import type { ServerCertificates } from '../../base/env/node/net/tls-upgrade.ts';
import type { Sockets, StreamSocket } from '../../base/env/sockets.ts';
import type { LoginHost } from '../../src/app/pgwire/login/client-login.ts';
import { parseHba } from '../../src/app/pgwire/login/hba-file.ts';
import { SqlServer } from '../../src/app/pgwire/server.ts';
import { MemoryScratch } from '../../src/app/sim/memory-scratch.ts';
import { silentLogger } from '../../src/app/sim/world.ts';
import { Planner } from '../../sql/plan/planner.ts';
import type { ClientRules } from '../../sql/session/session-api.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { LocalKv } from './local-kv.ts';
import { memoryBackups } from './memory-backups.ts';
import { ResponsiveClock } from '../../base/responsive-clock.ts';
import type { NodeMemory } from '../../sql/exec/node-memory.ts';

export interface LocalServer {
  readonly port: number;
  readonly counters: Counters;
  readonly statistics: SqlServer['statistics'];
  readonly warnings: readonly LogFields[];
  /** Authentication for clients that do not use the SQL protocol. */
  readonly login: LoginHost;
  readonly accept: (socket: StreamSocket) => void;
  readonly sessions: SqlSessionFactory;
  readonly kv: LocalKv;
  close(): Promise<void>;
}

export interface LocalServerOptions {
  /** Authentication rules, in the format of pg_hba.conf. */
  readonly rules?: string;
  readonly connectionsMax?: number;
  readonly memory?: NodeMemory;
  /** The remote address that all clients appear to have. */
  readonly clientAddress?: string;
  readonly certificates?: ServerCertificates;
  readonly clientRules?: ClientRules;
  /** Names under which clients reach the first database. If omitted, any name that no other database has will do. */
  readonly databases?: readonly string[];
}

/** The name under which a local server pretends to run. */
export const OS_USER = 'operator';

export async function startLocalServer(options: LocalServerOptions = {}): Promise<LocalServer> {
  const { rules, connectionsMax = 50, clientAddress, certificates } = options;
  const { clientRules, databases, memory } = options;
  const warnings: LogFields[] = [];
  const env = {
    clock: nodeClock,
    responsive: new ResponsiveClock(nodeClock, nodeScheduler),
    random: nodeRandom,
    scheduler: nodeScheduler,
    log: { ...silentLogger, warn: (fields: LogFields) => void warnings.push(fields) },
    counters: new Counters(),
  };
  const kv = new LocalKv({
    after: (delayMs, fn) => nodeScheduler.after(delayMs, fn),
    wallMs: () => nodeClock.wallMs(),
  });
  const backups = memoryBackups(kv, env);
  const sessions = new SqlSessionFactory(kv, env, {
    planner: new Planner(),
    backups,
    scratch: new MemoryScratch(),
    publishers: new PublisherClient({ dialer: tcpDialer, scheduler: nodeScheduler }),
    ...(clientRules && { clientRules }),
    ...(databases && { databases }),
    ...(memory && { memory }),
  });
  const server = new SqlServer(env, sessions, {
    listen: [{ host: '127.0.0.1', port: 0 }],
    connectionsMax,
    osUser: OS_USER,
    rules: rules === undefined ? undefined : { ...parseHba(rules), areBuiltIn: false },
  });
  const sockets = clientSockets(certificates);
  await server.listen(clientAddress === undefined ? sockets : seenFrom(clientAddress, sockets));
  const { port, login } = server;
  return {
    port,
    counters: env.counters,
    statistics: server.statistics,
    warnings,
    login,
    sessions,
    kv,
    accept: (socket) => server.accept(socket),
    close: () => backups.stop().then(() => server.close()),
  };
}

function seenFrom(address: string, sockets: Sockets): Sockets {
  return {
    ...sockets,
    listen: (at, onSocket) =>
      sockets.listen(at, (socket) =>
        onSocket({
          address,
          remote: `${address}:1`,
          local: socket.local,
          write: (bytes) => socket.write(bytes),
          bufferedBytes: () => socket.bufferedBytes(),
          pause: () => socket.pause(),
          resume: () => socket.resume(),
          end: () => socket.end(),
          destroy: () => socket.destroy(),
          setHandlers: (handlers) => socket.setHandlers(handlers),
          canEncrypt: socket.canEncrypt,
          encrypt: (received) => socket.encrypt(received),
        }),
      ),
  };
}
