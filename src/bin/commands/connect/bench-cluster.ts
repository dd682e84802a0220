/** Finds the running cluster of a benchmark, which is named as for every other command: by `--data` or `--url`. */
import {
  addressesOf,
  parametersFrom,
  sslModeOf,
} from '../../../app/client/connection-parameters.ts';
import { VARIABLES, parseConnectionString } from '../../../app/client/connection-string.ts';
import { listedNodes, membersIn } from '../../../app/host/directory/host-nodes.ts';
import { QuorateError } from '../../../../base/errors.ts';
import type { ClusterFlags } from '../../cli/cluster-flags.ts';
import { Connector } from './connector.ts';
import type { ClusterNode, QuorateTarget } from '../../../../bench/driver/cluster.ts';
import { quorateTarget } from '../../../../bench/driver/cluster.ts';

/** `http` lists the HTTP addresses of the nodes, in the order of their SQL addresses. */
export async function runningCluster(
  flags: Pick<ClusterFlags, 'data' | 'url'> & { readonly http?: string | undefined },
): Promise<QuorateTarget> {
  const { data, url, http } = flags;
  const connector = Connector.of({ data, url });
  const { addresses } = connector;
  const httpPorts = http === undefined ? undefined : portsIn(http);
  if (httpPorts !== undefined && httpPorts.length !== addresses.length) {
    throw new QuorateError('config', '--http and --url must list the same number of addresses');
  }
  const nodes: ClusterNode[] = [];
  for (const [i, { nodeId = i + 1, ...address }] of addresses.entries()) {
    // A first login reports a wrong address or password before the benchmark begins.
    const client = await connector.connect([address]);
    client.close();
    nodes.push({
      name: `node ${nodeId}`,
      host: address.host,
      sqlPort: address.port,
      login: { ...client.options, environment: environmentOf(connector, client.options.password) },
      ...(data === undefined ? { httpPort: httpPorts?.[i] } : processIn(data, nodeId)),
    });
  }
  return quorateTarget(nodes);
}

function environmentOf({ name: { parameters } }: Connector, password = ''): Record<string, string> {
  const files = ['sslrootcert', 'sslcert', 'sslkey'] as const;
  return {
    ...Object.fromEntries(files.map((name) => [VARIABLES[name], parameters[name]?.value ?? ''])),
    PGSSLMODE: sslModeOf(parameters),
    PGPASSWORD: password,
  };
}

function portsIn(list: string): readonly number[] {
  const { values } = parseConnectionString(list);
  return addressesOf(parametersFrom(values, () => '--http')).map(({ port }) => port);
}

function processIn(dir: string, nodeId: number): Pick<ClusterNode, 'httpPort' | 'pid'> {
  const listed: Pick<ClusterNode, 'httpPort' | 'pid'> | undefined = listedNodes(dir).find(
    ({ id }) => id === nodeId,
  );
  const member = membersIn(dir).find(({ config }) => config.nodeId === nodeId);
  return { httpPort: listed?.httpPort ?? member?.config.httpPort, pid: listed?.pid };
}
