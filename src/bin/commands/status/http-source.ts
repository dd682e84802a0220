/** Reads the state of the nodes from their HTTP ports. One of them asks the members that were not named. */
import fs from 'node:fs';
import process from 'node:process';
import type { CatalogProblem } from '../../../../sql/monitoring/catalog-check.ts';
import { blockageOf } from '../../../app/admin/blocked-process.ts';
import type { HttpAddress } from '../../../app/admin/query-node.ts';
import { queryNode, queryPeerStatuses, queryStatus } from '../../../app/admin/query-node.ts';
import type { Finding } from '../../../app/admin/findings.ts';
import type { QueriedNode } from '../../../app/admin/status.ts';
import type { WireClient } from '../../../app/client/wire-client.ts';
import { listedNodes, nodeDirOf } from '../../../app/host/directory/host-nodes.ts';
import { readConfig } from '../../../app/host/directory/node-file.ts';
import { ConfigError } from '../../../app/node/config.ts';
import { QuorateError } from '../../../../base/errors.ts';
import type { Connector } from '../connect/connector.ts';
import type { StatusSource, Survey } from './survey.ts';

interface Access {
  readonly user?: string | undefined;
  readonly ca?: string | undefined;
}

type NodeHttpAddress = HttpAddress & { readonly nodeId?: number; readonly dataDir?: string };

const CATALOG_CHECK_MS = 60_000;

export class HttpSource implements StatusSource {
  readonly #addresses: readonly NodeHttpAddress[];
  readonly #connector: Connector | undefined;
  /** The nodes that were ready at the last survey. */
  #ready: readonly NodeHttpAddress[] = [];
  #client: WireClient | undefined;

  /** `connector` reaches the SQL ports of the same nodes, if those are known. */
  constructor(addresses: readonly NodeHttpAddress[], connector: Connector | undefined) {
    this.#addresses = addresses;
    this.#connector = connector;
  }

  async survey(): Promise<Survey> {
    const nodes = await Promise.all(
      this.#addresses.map(async (address) => {
        const { host, httpPort, nodeId, dataDir } = address;
        const answer = await queryStatus(address);
        return {
          address: `${host}:${httpPort}`,
          host,
          nodeId,
          ...answer,
          ...(answer.isFrozen === true &&
            dataDir !== undefined && { dataDir, blockage: await blockageOf(dataDir) }),
        };
      }),
    );
    this.#ready = this.#addresses.filter((_, i) => nodes[i]?.status?.isReady === true);
    const others = await this.#askOthers(nodes);
    return { nodes, others, findings: unseenFindings([...nodes, ...others]) };
  }

  /** Asks the node that reaches the most members whose status is missing. */
  async #askOthers(nodes: readonly QueriedNode[]): Promise<readonly QueriedNode[]> {
    const known = new Set(nodes.map(({ status }) => status?.nodeId));
    const counts = nodes.map(
      ({ status }) =>
        status?.peers.filter(({ nodeId, isUp }) => isUp && !known.has(nodeId)).length ?? 0,
    );
    const address = this.#addresses[counts.indexOf(Math.max(1, ...counts))];
    if (address === undefined) return [];
    return (await queryPeerStatuses(address))
      .filter(({ nodeId }) => !known.has(nodeId))
      .map((status) => ({ address: `node ${status.nodeId} at ${status.host}`, status }));
  }

  async checkCatalogs(): Promise<readonly CatalogProblem[]> {
    const [address] = this.#ready;
    if (address === undefined) throw new Error('run this command on a node that is ready');
    const { isOk, text } = await queryNode(address, '/catalog-check', CATALOG_CHECK_MS);
    if (isOk) return JSON.parse(text) as CatalogProblem[];
    throw new Error(text.trim());
  }

  async sql(): Promise<WireClient | undefined> {
    try {
      const ready = this.#connector?.addresses.filter(({ nodeId }) =>
        this.#ready.some((each) => each.nodeId === nodeId),
      );
      this.#client = await this.#connector?.connect(ready);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
    return this.#client;
  }

  close(): void {
    this.#client?.close();
  }
}

/** Reports the members that are up, but have sent no status. A node that is down or silent has its own finding. */
function unseenFindings(nodes: readonly QueriedNode[]): readonly Finding[] {
  const seen = new Set(nodes.map(({ nodeId, status }) => status?.nodeId ?? nodeId));
  const peers = nodes.flatMap(({ status }) => status?.peers ?? []);
  const unseen = peers.filter(({ nodeId, isUp }) => isUp && !seen.has(nodeId));
  return Array.from(new Map(unseen.map(({ nodeId, host }) => [nodeId, host])), ([node, host]) => {
    const text = `node ${node} is connected, but its status could not be read, so it was not checked: use --url, or run this command on ${host}`;
    return { id: 'no-metrics', severity: 'warning', node, text };
  });
}

export function addressesInDirectory(dir: string): readonly NodeHttpAddress[] {
  const single = readConfig(dir);
  const nodes = single === undefined ? listedNodes(dir) : [{ ...single, id: single.nodeId }];
  if (nodes.length === 0) {
    throw new ConfigError(
      `${dir} does not contain a node, or its node has not joined a cluster yet: specify a node with --data DIR or --url URL`,
    );
  }
  return nodes.map(({ id, host, httpPort }) => ({
    nodeId: id,
    host,
    httpPort,
    dataDir: single === undefined ? nodeDirOf(dir, id) : dir,
  }));
}

export function addressesInFlag(list: string, access: Access): readonly HttpAddress[] {
  if (list.includes('@')) {
    throw new ConfigError(
      '--http takes only HOST:PORT: give a role with --user, and a SQL address with --url',
    );
  }
  return list.split(',').map((address) => addressOf(address, access));
}

/** Parses one `--http` address. A password is sent without TLS only if the address explicitly starts with `http://`. */
function addressOf(text: string, { user, ca }: Access): HttpAddress {
  const [, scheme, inBrackets, name, port] =
    /^(?:(https?):\/\/)?(?:\[([^\]]+)\]|([^:/]+)):(\d+)\/?$/.exec(text) ?? [];
  const host = inBrackets ?? name;
  if (host === undefined) throw new ConfigError(`"${text}" is not HOST:PORT`);
  const address = { host, httpPort: Number(port), login: loginOf(user) };
  if (scheme === 'http' || (scheme === undefined && user === undefined && ca === undefined)) {
    if (ca !== undefined) throw new ConfigError('--ca cannot be used with an http:// address');
    return address;
  }
  return { ...address, https: { ca: ca === undefined ? undefined : readAuthority(ca) } };
}

function loginOf(user: string | undefined): HttpAddress['login'] {
  if (user === undefined) return undefined;
  const password = process.env['PGPASSWORD'];
  if (password === undefined) throw new ConfigError('--user requires a password in PGPASSWORD');
  return { user, password };
}

function readAuthority(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new ConfigError(`cannot read the CA certificate in ${file} (${String(code)})`);
  }
}
