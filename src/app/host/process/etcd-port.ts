/** Assembles the server of etcd's API for a node that was started with `--etcd-port`. */
import { FIRST_DATABASE_NAMES } from '../../../../sql/functions/system/databases.ts';
import type { StretchPassword } from '../../../../sql/session/session-api.ts';
import type { SqlSessionFactory } from '../../../../sql/node/session-factory.ts';
import { serveHttp1 } from '../../../../base/env/node/net/http1-connection.ts';
import { clientSockets } from '../../../../base/env/node/net/tcp-sockets.ts';
import type { ServerCertificates } from '../../../../base/env/node/net/tls-upgrade.ts';
import { isOwnMachine } from '../../../../base/ip-address.ts';
import { ETCD_TLS_PROTOCOLS } from '../../etcd/server/etcd-connection.ts';
import { EtcdServer } from '../../etcd/server/etcd-server.ts';
import type { EtcdEndpoint } from '../../etcd/server/members.ts';
import { Members } from '../../etcd/server/members.ts';
import { EtcdServices } from '../../etcd/services/etcd-services.ts';
import type { NodeConfig } from '../../node/config.ts';
import { etcdAddressesOf, isWildcard } from '../../node/listen-addresses.ts';
import { membersOf } from '../../node/members.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';

export interface EtcdPortParts {
  readonly node: QuorateNode;
  readonly sessions: SqlSessionFactory;
  readonly certificates: ServerCertificates | undefined;
  readonly stretch: StretchPassword;
  readonly isOwnName: (name: string) => boolean;
}

export interface EtcdPort extends Pick<EtcdServer, 'drain' | 'close'> {
  /** Begins the background work. Call it once the node has started. */
  start(): void;
}

/** Resolves once the port is listening, or to undefined if it is off. */
export async function openEtcdPort(
  config: NodeConfig,
  parts: EtcdPortParts,
): Promise<EtcdPort | undefined> {
  const { etcdPort: port, clusterId, settings } = config;
  if (port === undefined) return undefined;
  const { node, sessions, certificates, stretch, isOwnName } = parts;
  const { etcdDatabase: database = FIRST_DATABASE_NAMES[0] } = settings;
  const api = new EtcdServices({ env: node.env, sessions, database });
  const server = new EtcdServer({
    env: node.env,
    api,
    memory: api.memory,
    login: { host: node.login, database, stretch, rolesVersion: () => sessions.rolesVersion() },
    members: new Members({
      self: node.id,
      own: endpointOf(config, port),
      clock: node.env.clock,
      peers: node.kv.peers,
      nodes: () => node.membership.current.nodes,
    }),
    serveHttp1,
    clusterId,
    nodeId: node.id,
    isReady: () => node.isReady,
    hasLeader: () => !node.isPartitioned,
    isOwnName,
  });
  await server.listen(clientSockets(certificates, ETCD_TLS_PROTOCOLS), etcdAddressesOf(config));
  return {
    start: () => api.start(),
    drain: (maxMs) => server.drain(maxMs),
    async close() {
      await server.close();
      api.stop();
    },
  };
}

/** Prefers the node's address in the member list, because its certificate names that one. */
function endpointOf(config: NodeConfig, port: number): EtcdEndpoint {
  const hosts = etcdAddressesOf(config).map(({ host }) => host);
  const known = membersOf(config).find(({ id }) => id === config.nodeId)?.host ?? config.host;
  const isKnownServed = hosts.some(
    (host) => host === known || host === config.host || isWildcard(host),
  );
  const host = isKnownServed
    ? known
    : (hosts.find((each) => !isOwnMachine(each)) ?? hosts[0] ?? known);
  const { certs, isNetworkInsecure } = config.settings;
  if (certs === undefined) return { host, port, tls: 'off' };
  return { host, port, tls: isNetworkInsecure || isOwnMachine(host) ? 'optional' : 'required' };
}
