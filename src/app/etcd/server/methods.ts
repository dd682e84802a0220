/** The calls of etcd's API: their paths in gRPC and in the JSON gateway, their messages, and their handlers. */
import type { MaybePromise } from '../../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../../base/maybe-promise.ts';
import type { EtcdApi, EtcdCall, Headed, RequestStream, ResponseStream } from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { etcdMessages } from '../messages/etcd-messages.ts';
import type { MessageType } from '../messages/message-type.ts';
import { etcdError } from './errors.ts';
import type { Client, EtcdLogin } from './etcd-login.ts';
import type { Health } from './health.ts';
import type { Members } from './members.ts';

/** Kubernetes asks for watch progress only from this version on. */
export const ETCD_VERSION = { etcdserver: '3.5.13', etcdcluster: '3.5.0' } as const;
/** The term never changes, because clients treat a node with a lower term as stale. */
export const RAFT_TERM = 1;

export interface ClientCall extends EtcdCall {
  readonly client: Client;
}

type UnaryHandler = (request: never, call: ClientCall) => MaybePromise<Headed>;
type StreamHandler = (responses: ResponseStream<Headed>, call: ClientCall) => RequestStream<never>;

export interface Method {
  readonly request: MessageType;
  readonly response: MessageType;
  /** Exactly one of the two handlers is set. */
  readonly unary: UnaryHandler | undefined;
  readonly stream: StreamHandler | undefined;
  /** With `renewal`, an expired token is accepted. With `none`, the handler decides. */
  readonly login: 'required' | 'renewal' | 'none';
  /** True if the call can last indefinitely. Such a call ends when the node drains or its login becomes invalid. */
  readonly isLong: boolean;
}

export interface Services {
  readonly api: EtcdApi;
  readonly login: EtcdLogin;
  readonly members: Pick<Members, 'list'>;
  readonly health: Health;
}

const NO_REVISION = { revision: 0 };

export class Methods {
  readonly #byGrpcPath = new Map<string, Method>();
  readonly #byGatewayPath = new Map<string, Method>();

  constructor(services: Services) {
    for (const [grpcPath, gatewayPath, method] of [
      ...storeMethods(services),
      ...nodeMethods(services),
    ]) {
      this.#byGrpcPath.set(`/${grpcPath}`, method);
      if (gatewayPath !== undefined) this.#byGatewayPath.set(gatewayPath, method);
    }
  }

  /** Takes a path such as `/etcdserverpb.KV/Range`. */
  forGrpc(path: string): Method | undefined {
    return this.#byGrpcPath.get(path);
  }

  /** Takes a path such as `/v3/kv/range`. */
  forGateway(path: string): Method | undefined {
    const [, name = ''] = /^\/v3(?:beta|alpha)?\/(?:kv\/(?=lease\/))?(.*)$/.exec(path) ?? [];
    return this.#byGatewayPath.get(name);
  }
}

type Route = readonly [grpcPath: string, gatewayPath: string | undefined, method: Method];

function unary(
  request: MessageType,
  response: MessageType,
  handler: UnaryHandler,
  { login = 'required', isLong = false }: Partial<Pick<Method, 'login' | 'isLong'>> = {},
): Method {
  return { request, response, unary: handler, stream: undefined, login, isLong };
}

function streaming(
  request: MessageType,
  response: MessageType,
  handler: StreamHandler,
  login: Method['login'] = 'required',
): Method {
  return { request, response, unary: undefined, stream: handler, login, isLong: true };
}

// prettier-ignore
function storeMethods({ api }: Services): readonly Route[] {
  const m = etcdMessages();
  const [kv, lease, lock, election] = ['etcdserverpb.KV', 'etcdserverpb.Lease', 'v3lockpb.Lock', 'v3electionpb.Election'];
  const long = { isLong: true };
  return [
    [`${kv}/Range`, 'kv/range', unary(m.rangeRequest, m.rangeResponse, api.range.bind(api))],
    [`${kv}/Put`, 'kv/put', unary(m.putRequest, m.putResponse, api.put.bind(api))],
    [`${kv}/DeleteRange`, 'kv/deleterange', unary(m.deleteRequest, m.deleteResponse, api.deleteRange.bind(api))],
    [`${kv}/Txn`, 'kv/txn', unary(m.txnRequest, m.txnResponse, api.txn.bind(api))],
    [`${kv}/Compact`, 'kv/compaction', unary(m.compactRequest, m.headerOnly, api.compact.bind(api))],
    ['etcdserverpb.Watch/Watch', 'watch', streaming(m.watchRequest, m.watchResponse, api.watch.bind(api))],
    [`${lease}/LeaseGrant`, 'lease/grant', unary(m.grantRequest, m.leaseResponse, api.leaseGrant.bind(api))],
    [`${lease}/LeaseRevoke`, 'lease/revoke', unary(m.leaseId, m.headerOnly, api.leaseRevoke.bind(api))],
    // etcd renews leases without any token, so clients such as Patroni do not log in again when this call is refused.
    [`${lease}/LeaseKeepAlive`, 'lease/keepalive',
      streaming(m.leaseId, m.leaseResponse, api.leaseKeepAlive.bind(api), 'renewal')],
    [`${lease}/LeaseTimeToLive`, 'lease/timetolive',
      unary(m.timeToLiveRequest, m.timeToLiveResponse, api.leaseTimeToLive.bind(api))],
    [`${lease}/LeaseLeases`, 'lease/leases', unary(m.empty, m.leasesResponse, api.leaseLeases.bind(api))],
    [`${lock}/Lock`, 'lock/lock', unary(m.lockRequest, m.lockResponse, api.lock.bind(api), long)],
    [`${lock}/Unlock`, 'lock/unlock', unary(m.unlockRequest, m.headerOnly, api.unlock.bind(api))],
    [`${election}/Campaign`, 'election/campaign',
      unary(m.campaignRequest, m.campaignResponse, api.campaign.bind(api), long)],
    [`${election}/Proclaim`, 'election/proclaim', unary(m.proclaimRequest, m.headerOnly, api.proclaim.bind(api))],
    [`${election}/Leader`, 'election/leader', unary(m.leaderRequest, m.leaderResponse, api.leader.bind(api))],
    [`${election}/Observe`, 'election/observe', streaming(m.leaderRequest, m.leaderResponse, api.observe.bind(api))],
    [`${election}/Resign`, 'election/resign', unary(m.resignRequest, m.headerOnly, api.resign.bind(api))],
  ];
}

function nodeMethods({ api, login, members, health }: Services): readonly Route[] {
  const m = etcdMessages();
  const open = { login: 'none' } as const;
  const status = unary(m.empty, m.statusResponse, (request: object, call) =>
    thenMaybe(api.status(request, call), ({ header, leader, sizeBytes }) => ({
      header,
      version: ETCD_VERSION.etcdserver,
      dbSize: sizeBytes,
      dbSizeInUse: sizeBytes,
      leader,
      raftIndex: header.revision,
      raftAppliedIndex: header.revision,
      raftTerm: RAFT_TERM,
      errors: leader === 0 ? [etcdError('noLeader').message] : [],
    })),
  );
  const alarm = unary(m.alarmRequest, m.headerOnly, ({ action }: { action: string }) => {
    if (action !== 'GET') throw unsupportedCall('Alarm');
    return { header: NO_REVISION };
  });
  // Patroni lists the members before it logs in.
  const listMembers: UnaryHandler = async (_, { client }) => {
    login.requireAnyRule(client);
    return { header: NO_REVISION, members: await members.list(client.encryption !== undefined) };
  };
  const authenticate: UnaryHandler = async (
    { name, password }: { name: string; password: string },
    { client },
  ) => ({ header: NO_REVISION, token: await login.authenticate(client, name, password) });
  const authStatus: UnaryHandler = async (_, { client }) => ({
    header: NO_REVISION,
    enabled: await login.needsToken(client),
  });
  return [
    ['etcdserverpb.Maintenance/Status', 'maintenance/status', status],
    ['etcdserverpb.Maintenance/Alarm', 'maintenance/alarm', alarm],
    [
      'etcdserverpb.Cluster/MemberList',
      'cluster/member/list',
      unary(m.empty, m.memberListResponse, listMembers, open),
    ],
    [
      'etcdserverpb.Auth/Authenticate',
      'auth/authenticate',
      unary(m.authenticateRequest, m.authenticateResponse, authenticate, open),
    ],
    [
      'etcdserverpb.Auth/AuthStatus',
      'auth/status',
      unary(m.empty, m.authStatusResponse, authStatus, open),
    ],
    [
      'grpc.health.v1.Health/Check',
      undefined,
      unary(m.healthRequest, m.healthResponse, health.check.bind(health), open),
    ],
    [
      'grpc.health.v1.Health/Watch',
      undefined,
      streaming(m.healthRequest, m.healthResponse, health.watch.bind(health), 'none'),
    ],
  ];
}

/** What replaces an unsupported call. The first pattern that matches its path in either protocol applies. */
const ALTERNATIVES: readonly (readonly [RegExp, string])[] = [
  [/^\/v2(\/|$)/, "use version 3 of etcd's API"],
  [/snapshot$/i, 'use BACKUP in SQL, or "quorate backup"'],
  [/defragment$/i, 'Quorate frees disk space automatically'],
  [/alarm$/i, 'Quorate has no alarms to set or clear; use "quorate doctor"'],
  [/hash(kv)?$/i, 'Quorate verifies checksums automatically; use "quorate doctor"'],
  [/(moveleader|transfer-leadership)$/i, 'Quorate moves leaders automatically'],
  [/downgrade$/i, 'see the manual on upgrading a cluster'],
  [/cluster\//i, 'change the members with "quorate start --join" and "quorate node"'],
  [/(enable|disable)$/i, 'the rules in hba.conf decide which clients need a password'],
  [/auth\//i, 'manage users with CREATE ROLE, ALTER ROLE and GRANT in SQL'],
];

export function unsupportedCall(path: string): EtcdError {
  const advice = alternativeTo(path) ?? "this port serves version 3 of etcd's API";
  return new EtcdError(
    'UNIMPLEMENTED',
    `Quorate does not support ${path.slice(0, 100)}: ${advice}`,
  );
}

/** Returns undefined if the path is not one of etcd's. */
export function alternativeTo(path: string): string | undefined {
  return ALTERNATIVES.find(([pattern]) => pattern.test(path))?.[1];
}
