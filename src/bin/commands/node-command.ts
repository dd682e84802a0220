/**
 * `quorate node list | add | decommission N | replace N`: manages cluster membership. The command requests a change
 * through SQL and shows its progress. The cluster does the work, and continues if the command is interrupted.
 */
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryNode } from '../../app/admin/query-node.ts';
import { isLocked } from '../../app/host/directory/directory-lock.ts';
import { knownNodes, listedNodes } from '../../app/host/directory/host-nodes.ts';
import { belongsToRemovedNode, readConfig } from '../../app/host/directory/node-file.ts';
import { addNodeLikeLast } from '../../app/host/supervisor/add-node.ts';
import { psqlFor } from '../../app/host/supervisor/output.ts';
import { printable } from '../../app/terminal/printable.ts';
import { ConfigError } from '../../app/node/config.ts';
import { NODE_ID_MAX } from '../../../base/ids.ts';
import type { NodeAction, NodeFlags } from '../cli/cluster-commands.ts';
import { Connector } from './connect/connector.ts';
import { MemberSql } from './member-sql.ts';
import { alignColumns } from '../../app/terminal/output.ts';

interface Target {
  readonly sql: MemberSql;
  /** The data directory of a supervisor or of one node. Undefined if the cluster is known only by a URL. */
  readonly dir: string | undefined;
}

const POLL_MS = 250;
/** Maximum number of polls while waiting for a process to start or exit. */
const POLLS_MAX = 240;
/** After this many polls without progress, the command prints the reasons. */
const POLLS_BEFORE_EXPLAINING = 40;

export async function runNodeCommand(
  verb: NodeAction,
  idText: string | undefined,
  values: NodeFlags,
): Promise<number> {
  if (values.cancel && idText === undefined) {
    throw new ConfigError('--cancel applies only to "node decommission" and "node replace"');
  }
  const id = idText === undefined ? 0 : idOf(idText);
  const target = targetOf(values, id);
  try {
    if (verb === 'list') await list(target);
    else if (verb === 'add') await add(target);
    else if (values.cancel) await recommission(target, id);
    else await decommission(target, id, verb === 'replace');
  } finally {
    target.sql.close();
  }
  return 0;
}

function idOf(text: string): number {
  const id = Number(text);
  if (/^\d+$/.test(text) && id > 0 && id <= NODE_ID_MAX) return id;
  throw new ConfigError(`"${text}" is not a valid node id: see "quorate node list"`);
}

/** With both `--url` and `--data`, the URL gives the address, and the directory gives the supervisor. */
function targetOf(flags: NodeFlags, leaving: number): Target {
  const { data, url } = flags;
  const named = url === undefined ? flags : { ...flags, data: undefined };
  const connector = Connector.of(named, { prefersDemo: true });
  const dir = data === undefined ? connector.name.dir : path.resolve(data);
  return { sql: new MemberSql(connector, leaving), dir };
}

async function list({ sql }: Target): Promise<void> {
  const { columns, rows } = await sql.queryWithRetries('SHOW NODES');
  const lines = [columns, ...rows.map((row) => row.map((field) => printable(field ?? '')))];
  for (const cells of alignColumns(lines)) process.stdout.write(`${cells.join('  ').trimEnd()}\n`);
}

async function isSupervised(dir: string | undefined): Promise<boolean> {
  return dir !== undefined && listedNodes(dir).length > 0 && isLocked(dir);
}

async function add({ dir }: Target): Promise<void> {
  const last = dir === undefined ? undefined : knownNodes(dir).at(-1);
  if (dir === undefined || last === undefined || !(await isSupervised(dir))) {
    throw new ConfigError(
      '"node add" needs the --data directory of a running "demo" or "start --nodes-per-host"; ' +
        'otherwise, start the new node with --join HOST:PORT',
    );
  }
  const added = await addNodeLikeLast(dir);
  print(`node ${added.nodeId} was admitted and is starting ...`);
  for (let looks = 0; !(await queryNode(added, '/ready')).isOk; looks++) {
    if (looks === POLLS_MAX) {
      throw new ConfigError(
        `node ${added.nodeId} is not ready yet: run "quorate status" for the reason`,
      );
    }
    await sleep(POLL_MS);
  }
  print(`node ${added.nodeId} serves: ${psqlFor(added)}`);
}

async function recommission({ sql }: Target, id: number): Promise<void> {
  await sql.queryWithRetries(`ALTER NODE ${id} RECOMMISSION`);
  print(`node ${id} stays in the cluster`);
}

async function decommission(target: Target, id: number, isReplaced: boolean): Promise<void> {
  const { sql, dir } = target;
  const wasLeaving = (await sql.node(id))?.isLeaving === true;
  await sql.queryWithRetries(
    `ALTER NODE ${id} DECOMMISSION${isReplaced ? ' FOR REPLACEMENT' : ''}`,
  );
  print(`node ${id} is leaving, even if this command is interrupted; use --cancel to keep it`);
  const hasSupervisor = await isSupervised(dir);
  if (isReplaced && hasSupervisor && !wasLeaving) await add(target);
  else if (isReplaced) {
    const how = hasSupervisor ? 'quorate node add' : 'quorate start --join HOST:PORT --host HOST';
    print(`if the replacement node is not running yet, start it with: ${how}`);
  }
  await untilGone(target, id);
  const isListed = (): boolean =>
    dir !== undefined && listedNodes(dir).some((node) => node.id === id);
  for (let looks = 0; hasSupervisor && isListed() && looks < POLLS_MAX; looks++) {
    await sleep(POLL_MS);
  }
  print(`node ${id} is gone`);
}

async function untilGone({ sql, dir }: Target, id: number): Promise<void> {
  let printedCount: number | undefined;
  for (let quiet = 0; ; quiet++) {
    const node = await sql.node(id).catch((error: unknown) => {
      // The query also fails on success, if the only node that could be queried is the one that has just left.
      const config = dir === undefined ? undefined : readConfig(dir);
      if (dir !== undefined && config?.nodeId === id && belongsToRemovedNode(dir, config)) return;
      throw error;
    });
    if (node === undefined) return;
    if (node.isStaying)
      throw new ConfigError(`node ${id} stays in the cluster: its decommissioning was canceled`);
    if (node.replicas !== printedCount) {
      print(`node ${id}: ${node.replicas} replica${node.replicas === 1 ? '' : 's'} left`);
      printedCount = node.replicas;
      quiet = 0;
    }
    if (quiet === POLLS_BEFORE_EXPLAINING) for (const why of await sql.stallReasons()) print(why);
    await sleep(POLL_MS);
  }
}

function print(text: string): void {
  process.stdout.write(`quorate: ${text}\n`);
}
