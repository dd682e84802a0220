/**
 * Runs `quorate start --nodes-per-host N` as an operator would, on one host and on two hosts (two loopback addresses).
 * One command per host must start the nodes. They must survive `kill -9` of one node, shut down cleanly, and restart
 * from their stored configuration.
 */
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lockDirectory } from '../../src/app/host/directory/directory-lock.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { Command, nodesIn, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/process-cluster.ts';

const HOST = '127.0.0.1';
const MIB = 2 ** 20;

/**
 * A command prefix that limits the size of files, so that the first write of the Raft log fails as on a broken disk.
 */
const SMALL_FILES = ['bash', '-c', 'ulimit -f 4000; exec "$@"', '-'];

class Start extends Command {
  constructor(args: readonly string[], prefix: readonly string[] = []) {
    super(['start', ...args], prefix);
  }

  serving(): Promise<boolean> {
    return until(
      'the greeting',
      () => this.output.includes('Ctrl-C') || this.#failed(),
      () => this.output,
    );
  }

  #failed(): undefined {
    if (this.child.exitCode !== null) throw new Error(`ended:\n${this.output}`);
    return undefined;
  }
}

async function query(host: string, port: number, sql: string): Promise<unknown> {
  const client = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
  const [result] = await client.query(sql);
  client.close();
  return result?.rows;
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** Runs a `quorate start` that must fail, and returns its output, which should be one clear line. */
async function refusal(args: readonly string[]): Promise<string> {
  const start = new Start(args);
  expect(await start.exit).toBe(1);
  return start.output;
}

describe('the nodes of one host', () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
  const host = ['--nodes-per-host', '3', '--data', dir];
  let start: Start;
  let first = 0;
  let ports: string[] = [];

  beforeAll(async () => {
    [first = 0] = await freePorts(9);
    const [sql, http, peer] = [first, first + 3, first + 6].map(String) as [string, string, string];
    ports = ['--sql-port', sql, '--http-port', http, '--peer-port', peer];
    start = new Start([...host, ...ports, '--memory', '768MiB', '--restart-after', '1']);
    await start.serving();
  });

  afterAll(async () => {
    start.child.kill('SIGTERM');
    await start.exit;
    fs.rmSync(dir, { recursive: true, force: true });
  });

  it('are separate processes on consecutive ports that form one cluster', async () => {
    const nodes = nodesIn(dir);
    expect(nodes.map(({ id, sqlPort }) => [id, sqlPort])).toEqual([
      [1, first],
      [2, first + 1],
      [3, first + 2],
    ]);
    await query(HOST, first, 'CREATE TABLE t (id integer PRIMARY KEY)');
    for (const { id, sqlPort } of nodes) await query(HOST, sqlPort, `INSERT INTO t VALUES (${id})`);
    expect(await query(HOST, first + 1, 'SELECT count(*) FROM t')).toEqual([['3']]);
  });

  it('each derive their heap limit and work_mem from their memory budget', async () => {
    for (const node of nodesIn(dir)) {
      const memory = (await statusOf(node))?.memory;
      const { oldSpaceBytes = 0, semiSpaceBytes = 0 } = memory?.shares ?? {};
      expect(memory?.budgetBytes).toBe(768 * MIB);
      expect(memory?.heapLimitBytes).toBe(oldSpaceBytes + 3 * semiSpaceBytes);
      expect(memory?.heapUsedBytes).toBeGreaterThan(MIB);
      expect(await query(HOST, node.sqlPort, 'SHOW work_mem')).toEqual([['22MB']]);
    }
  });

  it('are restarted when killed, and the restart is logged', async () => {
    const victim = nodesIn(dir)[1];
    process.kill(victim?.pid ?? 0, 'SIGKILL');
    await until('the news', () => start.output.includes('starting it again'));
    expect(start.output).toContain(`node 2 (pid ${victim?.pid}) ended: SIGKILL; starting it again`);
    const again = await until('another process', () => {
      const node = nodesIn(dir)[1];
      return node?.pid === victim?.pid ? undefined : node;
    });
    await until('readiness', async () => (await statusOf(again))?.isReady);
    expect(await query(HOST, again.sqlPort, 'SELECT count(*) FROM t')).toEqual([['3']]);
  });

  it('fail with a one-line error when the options or the data directory conflict', async () => {
    expect(await refusal([...host, ...ports])).toMatch(
      /^quorate: another cluster is running on .*\n$/,
    );
    expect(await refusal(['--nodes-per-host', '2', '--data', dir])).toBe(
      `quorate: ${dir} contains 3 nodes, not 2\n`,
    );
    const elsewhere = ['--nodes-per-host', '3', '--data', `${dir}-2`];
    expect(await refusal([...elsewhere, '--sql-port', String(first)])).toBe(
      `quorate: port ${first} on ${HOST} is taken\n`,
    );
    expect(await refusal([...elsewhere, '--memory', '1MiB'])).toMatch(
      /^quorate: --memory 1MiB .*512MiB\n$/,
    );
    expect(await refusal([...elsewhere, '--id', '1'])).toMatch(
      /^quorate: --id cannot be used with --nodes-per-host: .*\n$/,
    );
    expect(await refusal(['--nodes-per-host', 'all'])).toContain(
      '--nodes-per-host takes a whole number',
    );
    expect(await refusal(['--data', dir])).toBe(
      `quorate: ${dir} contains several nodes: start them with --nodes-per-host\n`,
    );
    fs.rmSync(`${dir}-2`, { recursive: true, force: true });
  });

  it('shut down gracefully, and need only the node count at the next start', async () => {
    start.child.kill('SIGTERM');
    expect(await start.exit).toBe(0);
    for (const { pid } of nodesIn(dir)) expect(isRunning(pid)).toBe(false);
    start = new Start(host);
    await start.serving();
    expect(await query(HOST, first + 2, 'SELECT count(*) FROM t')).toEqual([['3']]);
    const [node] = nodesIn(dir);
    const memory = node === undefined ? undefined : (await statusOf(node))?.memory;
    expect(memory?.heapLimitBytes).toBeLessThan(768 * MIB);
  });

  it('keep running when one of them cannot start, and the reason is logged', async () => {
    start.child.kill('SIGTERM');
    expect(await start.exit).toBe(0);
    const single = path.join(dir, 'node2');
    const [sqlPort = 0, httpPort = 0] = await freePorts(2);
    const holder = new Start([
      '--data',
      single,
      '--sql-port',
      String(sqlPort),
      '--http-port',
      String(httpPort),
    ]);
    await until('the holder', () => statusOf({ host: HOST, httpPort }));
    // Use other peer ports. `holder` also occupies the node's peer port, and a port conflict would be detected before
    // any node starts.
    const [peerPort = 0] = await freePorts(3);
    const members = [1, 2, 3].map((id) => `${id}=${HOST}:${peerPort + id - 1}`).join(',');
    start = new Start([...host, ...ports.slice(0, 4), '--init-nodes', members]);
    await start.serving();
    expect(start.output).toContain(
      `node 2 could not start: another process is running on ${single}\n`,
    );
    expect(nodesIn(dir).map(({ pid }) => isRunning(pid))).toEqual([true, false, true]);
    start.child.kill('SIGTERM');
    expect(await start.exit).toBe(0);
    holder.child.kill('SIGTERM');
    expect(await holder.exit).toBe(0);
  });

  it('keep running when one has a damaged configuration or its port is in use', async () => {
    const expectServingWithout = async (id: number, cause: string): Promise<void> => {
      start = new Start(host);
      await start.serving();
      expect(start.output).toContain(`node ${id} could not start: ${cause}\n`);
      const port = id === 1 ? first + 2 : first;
      expect(await query(HOST, port, 'SELECT count(*) FROM t')).toEqual([['3']]);
      start.child.kill('SIGINT');
      expect(await start.exit).toBe(0);
    };
    const file = path.join(dir, 'node1', 'node.json');
    const intact = fs.readFileSync(file);
    fs.writeFileSync(file, '{');
    await expectServingWithout(1, `${file} is not valid JSON`);
    fs.writeFileSync(file, intact);

    const server = net.createServer();
    await new Promise<void>((resolve) => server.listen(first + 2, HOST, resolve));
    try {
      await expectServingWithout(3, `port ${first + 2} on ${HOST} is taken`);
      // An occupied port and a locked directory simulate a node that has outlived its supervisor.
      const lock = await lockDirectory(path.join(dir, 'node3'));
      const refused = new Start(host);
      expect(await refused.exit.finally(() => lock?.release())).toBe(1);
      expect(refused.output).toContain('node 3 is still running');
    } finally {
      server.close();
    }
  });
});

describe('a node with a fatal error', () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
  afterAll(() => fs.rmSync(dir, { recursive: true, force: true }));

  it('is not restarted, and the supervisor exits when no node is left', async () => {
    const [port = 0] = await freePorts(3);
    const args = ['--nodes-per-host', '1', '--data', dir, '--restart-after', '1'];
    const ports = [
      '--sql-port',
      `${port}`,
      '--http-port',
      `${port + 1}`,
      '--peer-port',
      `${port + 2}`,
    ];
    const start = new Start([...args, ...ports], SMALL_FILES);
    expect(await start.exit).toBe(1);
    expect(start.output).toContain('ended: exit code 2; it stays down');
    expect(start.output).toContain('quorate: no node is left\n');
    expect(start.output).not.toContain('starting it again');
  });
});

describe('the nodes of two hosts', () => {
  const dirs = [1, 2].map(() => fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-')));
  const starts: Start[] = [];

  afterAll(async () => {
    for (const start of starts) start.child.kill('SIGTERM');
    for (const start of starts) await start.exit;
    for (const dir of dirs) fs.rmSync(dir, { recursive: true, force: true });
  });

  it('are assigned to hosts by one --init-nodes list, and the effect of losing a host is reported', async () => {
    const [port = 0] = await freePorts(9);
    const hosts = [HOST, '127.0.0.2'];
    const members = `1=${HOST}:${port},2=127.0.0.2:${port},3=${HOST}:${port + 1}`;
    const startAt = (i: number, count: number): Start => {
      const start = new Start([
        '--nodes-per-host',
        String(count),
        '--data',
        dirs[i] ?? '',
        '--host',
        hosts[i] ?? '',
        '--init-nodes',
        members,
        '--sql-port',
        String(port + 3),
        '--http-port',
        String(port + 6),
      ]);
      starts.push(start);
      return start;
    };
    const [here, there] = [startAt(0, 2), startAt(1, 1)];
    await here.serving();
    const note = `2 of the voters of every range are on ${HOST}: the cluster becomes unavailable if that host fails`;
    expect(here.output).toContain(note);
    expect(nodesIn(dirs[0] ?? '').map(({ id }) => id)).toEqual([1, 3]);
    await query(HOST, port + 3, 'CREATE TABLE t (id integer PRIMARY KEY)');
    await there.serving();
    expect(nodesIn(dirs[1] ?? '').map(({ id }) => id)).toEqual([2]);
    expect(await query('127.0.0.2', port + 3, 'SELECT count(*) FROM t')).toEqual([['0']]);
    const other = path.join(os.tmpdir(), path.basename(dirs[0] ?? '') + '-3');
    const args = ['--nodes-per-host', '3', '--data', other, '--init-nodes', members];
    expect(await refusal(args)).toBe(`quorate: --init-nodes names 2 nodes on ${HOST}, not 3\n`);
  });
});
