/**
 * An etcd server on a loopback port for tests of the wire layer, with real roles and handlers that each test supplies.
 * Its clients share no code with it: they use `node:http2`, and protobufjs with the `etcd3` package's definitions.
 */
import { once } from 'node:events';
import http2 from 'node:http2';
import path from 'node:path';
import type tls from 'node:tls';
import pg from 'pg';
import protobuf from 'protobufjs';
import { KeyMemory } from '../../sql/coord/keys/key-memory.ts';
import { NodeMemory } from '../../sql/exec/node-memory.ts';
import type { EtcdApi } from '../../src/app/etcd/etcd-api.ts';
import { ETCD_TLS_PROTOCOLS } from '../../src/app/etcd/server/etcd-connection.ts';
import { EtcdServer } from '../../src/app/etcd/server/etcd-server.ts';
import type { AccessRules } from '../../src/app/pgwire/login/access-rules.ts';
import { BUILT_IN_RULES } from '../../src/app/pgwire/login/built-in-rules.ts';
import { parseHba } from '../../src/app/pgwire/login/hba-file.ts';
import type { Env, LogFields } from '../../base/env/env.ts';
import { serveHttp1 } from '../../base/env/node/net/http1-connection.ts';
import { clientSockets } from '../../base/env/node/net/tcp-sockets.ts';
import type { ServerCertificates } from '../../base/env/node/net/tls-upgrade.ts';
import { nodeClock } from '../../base/env/node/node-clock.ts';
import { PasswordStretcher } from '../../base/env/node/stretch-password.ts';
import { lazy } from '../../base/lazy.ts';
import type { LocalServer } from './local-server.ts';
import { startLocalServer } from './local-server.ts';
import { ROOT } from './project-root.ts';

const HOST = '127.0.0.1';
// prettier-ignore
const API_METHODS: readonly (keyof EtcdApi)[] = [
  'range', 'put', 'deleteRange', 'txn', 'compact', 'watch', 'leaseGrant', 'leaseRevoke', 'leaseKeepAlive',
  'leaseTimeToLive', 'leaseLeases', 'lock', 'unlock', 'campaign', 'proclaim', 'leader', 'observe', 'resign', 'status',
];

export const etcdProto = lazy(() =>
  protobuf.loadSync(path.join(ROOT, 'node_modules/etcd3/proto/rpc.proto')),
);

export class WireServer {
  handlers: Partial<EtcdApi> = {};
  hasLeader = true;
  /** How far the server's clocks are ahead. */
  skewMs = 0;
  readonly errors: LogFields[] = [];
  readonly budget = new NodeMemory(64 * 2 ** 20);
  readonly memory: KeyMemory;
  readonly local: LocalServer;
  readonly server: EtcdServer;
  #rules: AccessRules = BUILT_IN_RULES;
  readonly #sessions: http2.ClientHttp2Session[] = [];

  static async start(certificates?: ServerCertificates): Promise<WireServer> {
    const wire = new WireServer(await startLocalServer());
    await wire.server.listen(clientSockets(certificates, ETCD_TLS_PROTOCOLS), [
      { host: HOST, port: 0 },
    ]);
    return wire;
  }

  private constructor(local: LocalServer) {
    this.local = local;
    const base = local.login.env;
    const env: Env = {
      ...base,
      clock: {
        ...nodeClock,
        wallMs: () => nodeClock.wallMs() + this.skewMs,
        monotonicMs: () => nodeClock.monotonicMs() + this.skewMs,
      },
      log: { ...base.log, error: (fields) => void this.errors.push(fields) },
    };
    const passwords = new PasswordStretcher(nodeClock);
    const forward =
      (name: keyof EtcdApi) =>
      (...args: unknown[]): unknown =>
        (this.handlers[name] as (...args: unknown[]) => unknown)(...args);
    this.memory = new KeyMemory(this.budget, env);
    this.server = new EtcdServer({
      env,
      memory: this.memory,
      api: Object.fromEntries(
        API_METHODS.map((name) => [name, forward(name)]),
      ) as unknown as EtcdApi,
      login: {
        host: { ...local.login, env, rules: () => this.#rules },
        database: 'postgres',
        stretch: (...args) => passwords.stretch(...args),
        rolesVersion: () => local.sessions.rolesVersion(),
      },
      members: { list: () => Promise.resolve([]) },
      serveHttp1,
      clusterId: 'test',
      nodeId: 7,
      isReady: () => true,
      hasLeader: () => this.hasLeader,
      isOwnName: () => false,
    });
  }

  /** Sets the rules of the etcd port. The SQL port keeps the built-in ones, to which undefined returns. */
  useRules(text: string | undefined): void {
    this.#rules = text === undefined ? BUILT_IN_RULES : { ...parseHba(text), areBuiltIn: false };
  }

  async sql(text: string): Promise<void> {
    const client = new pg.Client({ host: HOST, port: this.local.port, user: 'postgres' });
    await client.connect();
    await client.query(text).finally(() => client.end());
  }

  connect(options: tls.ConnectionOptions & http2.ClientSessionOptions = {}): GrpcClient {
    const scheme = options.ca === undefined ? 'http' : 'https';
    const session = http2.connect(`${scheme}://${HOST}:${this.server.port}`, options);
    session.on('error', () => undefined);
    this.#sessions.push(session);
    return new GrpcClient(session);
  }

  async close(): Promise<void> {
    for (const session of this.#sessions) session.destroy();
    await this.server.close();
    await this.local.close();
  }
}

export interface GrpcResult {
  readonly status: number;
  readonly message: string;
  readonly responses: Record<string, unknown>[];
}

export function grpcFrame(bytes: Uint8Array): Buffer {
  const framed = Buffer.concat([Buffer.alloc(5), bytes]);
  framed.writeUInt32BE(bytes.length, 1);
  return framed;
}

export class GrpcClient {
  readonly session: http2.ClientHttp2Session;

  constructor(session: http2.ClientHttp2Session) {
    this.session = session;
  }

  /** `name` is a service and a method, such as `KV/Put`. */
  open(name: string, headers: Record<string, string> = {}): GrpcStream {
    const [service = '', method = ''] = name.split('/');
    const definition = etcdProto().lookupService(service).methods[method]!;
    definition.resolve();
    const fixed = {
      ':method': 'POST',
      ':path': `/etcdserverpb.${name}`,
      'content-type': 'application/grpc',
    };
    return new GrpcStream(
      this.session.request({ ...fixed, te: 'trailers', ...headers }),
      definition,
    );
  }

  call(
    name: string,
    request: object = {},
    headers: Record<string, string> = {},
  ): Promise<GrpcResult> {
    const stream = this.open(name, headers);
    stream.send(request);
    stream.raw.end();
    return stream.result;
  }
}

export class GrpcStream {
  readonly raw: http2.ClientHttp2Stream;
  readonly responses: Record<string, unknown>[] = [];
  /** The status is NaN if the stream closed without one. */
  readonly result: Promise<GrpcResult>;
  readonly #method: protobuf.Method;

  constructor(raw: http2.ClientHttp2Stream, method: protobuf.Method) {
    this.raw = raw;
    this.#method = method;
    const type = method.resolvedResponseType!;
    let input = Buffer.alloc(0);
    raw.on('data', (bytes: Buffer) => {
      input = Buffer.concat([input, bytes]);
      while (input.length >= 5 && input.length >= 5 + input.readUInt32BE(1)) {
        const end = 5 + input.readUInt32BE(1);
        this.responses.push(type.toObject(type.decode(input.subarray(5, end)), { longs: String }));
        input = input.subarray(end);
      }
    });
    let last: http2.IncomingHttpHeaders = {};
    for (const event of ['response', 'trailers']) raw.on(event, (headers) => (last = headers));
    raw.on('error', () => undefined);
    this.result = new Promise((resolve) => {
      raw.on('close', () => {
        const message = decodeURIComponent(String(last['grpc-message'] ?? ''));
        resolve({ status: Number(last['grpc-status']), message, responses: this.responses });
      });
    });
  }

  send(request: object): void {
    const type = this.#method.resolvedRequestType!;
    this.raw.write(grpcFrame(type.encode(type.fromObject(request)).finish()));
  }

  async untilResponses(count: number): Promise<void> {
    while (this.responses.length < count) await once(this.raw, 'data');
  }
}
