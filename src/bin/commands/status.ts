/** `quorate status`: prints the status that each node of a cluster reports over HTTP. */
import fs from 'node:fs';
import process from 'node:process';
import type { HttpAddress } from '../../app/admin/query-node.ts';
import { queryStatus } from '../../app/admin/query-node.ts';
import { ConfigError } from '../../app/node/config.ts';
import { formatTime } from '../../base/env/node/net/certificate-files.ts';
import { formatSize } from '../../app/node/memory-shares.ts';
import { listedNodes } from '../../app/host/directory/host-nodes.ts';
import { readConfig } from '../../app/host/directory/node-file.ts';
import type { HttpFlags } from '../cli/client-commands.ts';
import type { NodeStatus } from '../../app/admin/status.ts';

/** Returns the nodes' HTTP addresses, from `--data DIR` or `--http HOST:PORT,...`. */
export function addressesIn(values: HttpFlags): readonly HttpAddress[] {
  return values.http === undefined
    ? clusterOf(values)
    : values.http.split(',').map((address) => addressOf(address, values));
}

export async function runStatus(flags: HttpFlags, showsReasons: boolean): Promise<number> {
  const addresses = addressesIn(flags);
  const whys = new Map<number, string>();
  let isAllGood = true;
  const ranges = new Map<number, string>();
  for (const address of addresses) {
    const { host, httpPort } = address;
    const { status, problem } = await queryStatus(address);
    if (status === undefined) {
      isAllGood = false;
      process.stdout.write(`${host}:${httpPort}  ${problem}\n`);
      continue;
    }
    isAllGood &&= status.isReady;
    process.stdout.write(
      `node ${status.nodeId}  ${status.isReady ? 'serving' : 'not ready'}  sql ${host}:` +
        `${status.sqlPort}  clients ${status.clientCount}  ranges ${status.ranges.length}  ` +
        `leads ${status.ranges.filter((range) => range.isLeader).length}  ` +
        `rss ${formatSize(status.rssBytes)} of ${formatSize(status.memory.budgetBytes)}${versionsOf(status)}\n`,
    );
    if (status.etcdPort !== undefined) {
      const { etcdConnectionsNow: connections = 0, etcdWatchersNow: watches = 0 } = status.counters;
      process.stdout.write(
        `  etcd ${host}:${status.etcdPort}  connections ${connections}  watches ${watches}\n`,
      );
    }
    if (status.locality !== undefined) process.stdout.write(`  locality ${status.locality}\n`);
    if (status.waitsFor !== undefined) process.stdout.write(`  ${status.waitsFor}\n`);
    if (status.certificatesExpireMs !== undefined) {
      process.stdout.write(`  certificates until ${formatTime(status.certificatesExpireMs)}\n`);
    }
    for (const warning of status.warnings) process.stdout.write(`  ${warning}\n`);
    for (const range of status.ranges) {
      if (range.why !== undefined)
        whys.set(range.rangeId, `range ${range.rangeId}  ${range.why}\n`);
      if (!range.isLeader) continue;
      ranges.set(
        range.rangeId,
        `range ${range.rangeId}  leader ${status.nodeId}  term ${range.term}  ` +
          `applied ${range.appliedIndex}  [${range.start}, ${range.end})\n`,
      );
    }
  }
  const shown = showsReasons ? whys : ranges;
  for (const id of [...shown.keys()].sort((a, b) => a - b)) {
    process.stdout.write(shown.get(id) ?? '');
  }
  if (shown === whys && whys.size === 0)
    process.stdout.write('no range has a change in progress or blocked\n');
  return isAllGood ? 0 : 1;
}

function versionsOf({ version, clusterVersion }: NodeStatus): string {
  if (version === undefined || clusterVersion === undefined) return '';
  return `  version ${version}  cluster version ${clusterVersion}`;
}

interface Access {
  readonly user?: string | undefined;
  readonly ca?: string | undefined;
}

function clusterOf({ data, user, ca }: Access & { data: string }): readonly HttpAddress[] {
  if (user !== undefined || ca !== undefined) {
    throw new ConfigError(
      '--user and --ca are for remote nodes: specify their addresses with --http',
    );
  }
  const single = readConfig(data);
  const nodes = single === undefined ? listedNodes(data) : [single];
  if (nodes.length === 0) {
    throw new ConfigError(
      `${data} does not contain a node, or its node has not joined a cluster yet: specify a node with --data DIR or --http HOST:PORT`,
    );
  }
  return nodes.map(({ host, httpPort }) => ({ host, httpPort }));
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
