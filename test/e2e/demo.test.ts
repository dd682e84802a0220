/**
 * Runs `quorate demo` with real processes, as a new user would. The demo must start, print how to connect, survive
 * `kill -9` of a node, and shut down cleanly. A request that it cannot satisfy must fail with one clear line.
 */
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WireClient } from '../../src/app/client/wire-client.ts';
import type { ListedNode } from '../support/command.ts';
import { Command, nodesIn, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/process-cluster.ts';
import { quorate } from '../support/command-line.ts';

class Demo extends Command {
  constructor(args: readonly string[]) {
    super(['demo', ...args]);
  }
}

describe('quorate demo', () => {
  let dir = '';
  let demo: Demo;
  let sqlPort = 0;
  let ports: string[] = [];
  const nodes = (): ListedNode[] => nodesIn(dir);
  const status = statusOf;
  const leader = async (): Promise<ListedNode | undefined> => {
    for (const node of nodes()) {
      if ((await status(node))?.ranges.every((range) => range.isLeader) === true) return node;
    }
    return undefined;
  };

  beforeAll(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
    const [first = 0] = await freePorts(9);
    sqlPort = first;
    ports = [
      '--sql-port',
      `${first}`,
      '--http-port',
      `${first + 3}`,
      '--peer-port',
      `${first + 6}`,
    ];
    demo = new Demo(['--data', dir, '--restart-after', '1', ...ports]);
    await until('the greeting', () => (demo.output.includes('Ctrl-C') ? true : undefined));
  });

  afterAll(async () => {
    demo.child.kill('SIGINT');
    await demo.exit;
    fs.rmSync(dir, { recursive: true, force: true });
  });

  it('prints how to connect, and lists its processes', () => {
    expect(demo.output).toContain(`psql -h 127.0.0.1 -p ${sqlPort + 1} -U quorate postgres\n`);
    expect(nodes().map((node) => node.id)).toEqual([1, 2, 3]);
    for (const { pid } of nodes()) expect(() => process.kill(pid, 0)).not.toThrow();
  });

  it('serves SQL at every node', async () => {
    for (const { id, host, sqlPort: port } of nodes()) {
      const client = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
      if (id === 1) await client.query('CREATE TABLE greeting (id integer PRIMARY KEY)');
      await client.query(`INSERT INTO greeting VALUES (${id})`);
      const [count] = await client.query('SELECT count(*) FROM greeting');
      expect(count?.rows).toEqual([[String(id)]]);
      client.close();
    }
  });

  it('counts client requests and bytes in its metrics', async () => {
    const [node] = nodes();
    if (node === undefined) throw new Error('no nodes');
    const { host, sqlPort: port } = node;
    const client = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
    const before = (await status(node))?.counters;
    for (let i = 0; i < 5; i++) await client.query('SELECT 1; SELECT 2');
    const after = (await status(node))?.counters;
    client.close();
    const grown = (name: string): number => (after?.[name] ?? 0) - (before?.[name] ?? 0);
    expect(['sqlMessages', 'sqlFlushes', 'sqlStatements'].map(grown)).toEqual([5, 5, 10]);
    expect(grown('sqlBytesReceived')).toBe(5 * Buffer.byteLength('Q....SELECT 1; SELECT 2\0'));
    expect(grown('sqlBytesSent')).toBeGreaterThan(0);
    expect(grown('loopBusyMs')).toBeGreaterThan(0);
  });

  it('elects a new leader when the leader is killed, and the killed node rejoins', async () => {
    const first = await until('a leader', leader);
    process.kill(first.pid, 'SIGKILL');
    const second = await until('another leader', async () => {
      const found = await leader();
      return found !== undefined && found.id !== first.id ? found : undefined;
    });
    const again = await until('the restart', () =>
      nodes().find((node) => node.id === first.id && node.pid !== first.pid),
    );
    await until('catching up', async () => {
      const [mine, theirs] = [await status(again), await status(second)];
      const isSame = mine?.ranges[0]?.appliedIndex === theirs?.ranges[0]?.commitIndex;
      return mine?.isReady === true && isSame ? true : undefined;
    });
  });

  it('reports startup errors in one line', async () => {
    const sameDirectory = new Demo(['--data', dir, ...ports]);
    expect(await sameDirectory.exit).toBe(1);
    expect(sameDirectory.output).toMatch(/^quorate: another cluster is running on .*\n$/);
    const samePort = new Demo(['--data', `${dir}-2`, '--sql-port', String(sqlPort)]);
    expect(await samePort.exit).toBe(1);
    expect(samePort.output).toBe(`quorate: port ${sqlPort} on 127.0.0.1 is taken\n`);
    const twice = ['--sql-port', '7632', '--http-port', '7633'];
    const ownPort = new Demo(['--data', `${dir}-2`, ...twice]);
    expect(await ownPort.exit).toBe(1);
    expect(ownPort.output).toBe('quorate: port 7633 on 127.0.0.1 is given twice\n');
    fs.rmSync(`${dir}-2`, { recursive: true, force: true });
    const badNumber = new Demo(['--nodes', 'many']);
    expect(await badNumber.exit).toBe(1);
    expect(badNumber.output).toContain('--nodes takes a whole number');
    const badSetting = new Demo(['--raft-batch', '0']);
    expect(await badSetting.exit).toBe(1);
    expect(badSetting.output).toMatch(/^quorate: --raft-batch takes on, off or .*\n$/);
  });

  it('shuts down gracefully, and keeps its data across a restart', async () => {
    demo.child.kill('SIGINT');
    expect(await demo.exit).toBe(0);
    await until('free ports', async () => {
      const server = net.createServer();
      const isFree = await new Promise<boolean>((resolve) => {
        server.once('error', () => resolve(false));
        server.listen(sqlPort, '127.0.0.1', () => server.close(() => resolve(true)));
      });
      return isFree ? true : undefined;
    });
    demo = new Demo(['--data', dir, ...ports]);
    await until('the greeting', () => (demo.output.includes('Ctrl-C') ? true : undefined));
    const found = await until('a leader', leader);
    expect((await status(found))?.ranges[0]?.appliedIndex).toBeGreaterThan(3);
  });

  it('reports its status through one SQL address, with keys only for their owner', async () => {
    const url = (user: string): string => `postgres://${user}@127.0.0.1:${sqlPort}`;
    const setUp = `CREATE ROLE watcher LOGIN IN ROLE pg_monitor; CREATE ROLE plain LOGIN;
      CREATE TABLE "a\x1b[2J" (id text PRIMARY KEY); ALTER TABLE "a\x1b[2J" SPLIT AT VALUES ('secret')`;
    expect((await quorate('sql', '--data', dir, '-c', setUp)).code).toBe(0);
    const owner = await quorate('status', '--data', dir);
    expect(owner.stdout).toMatch(/^\w+: 3 of 3 nodes are up; /);
    expect(owner.stdout.match(/serving/g)).toHaveLength(3);
    expect(owner.stdout).toContain(String.raw`table "a\u001b[2J"  ranges 2`);
    expect(owner.stdout).toMatch(
      /^range 1 {2}leader \d {2}term \d+ {2}applied \d+ {2}\[<min>, ".*"\(secret\)\)$/m,
    );
    const watcher = await quorate('status', '--url', url('watcher'), '--json');
    expect(JSON.parse(watcher.stdout)).toMatchObject({
      nodes: [1, 2, 3].map((nodeId) => ({ nodeId, isReady: true })),
      ranges: [{ rangeId: 1, tables: [] }, { tables: [] }],
    });
    expect(watcher.code).toBe(0);
    await quorate('sql', '--data', dir, '-c', 'DO $$ BEGIN RAISE serialization_failure; END $$');
    const examined = await quorate('doctor', '--url', url('watcher'));
    expect(examined.stdout).toMatch(/1 request failed in the last 15 min \(40001/);
    const plain = await quorate('doctor', '--url', url('plain'));
    expect(plain).toMatchObject({ code: 1, stdout: expect.stringMatching(/^unknown: /) });
    expect(plain.stderr).toContain('GRANT pg_monitor');
  });

  it('reports a lost majority through the SQL address of the last node', async () => {
    const args = ['status', '--url', `127.0.0.1:${sqlPort}`];
    expect((await quorate(...args)).code).toBe(0);
    // The supervisor restarts the killed nodes unless it is stopped.
    demo.child.kill('SIGSTOP');
    onTestFinished(() => void demo.child.kill('SIGCONT'));
    for (const { pid } of nodes().slice(1)) process.kill(pid, 'SIGKILL');
    await until('the peers to be missed', async () => {
      const peers = (await status(nodes()[0]!))?.peers;
      return peers?.every(({ isUp }) => !isUp) === true ? true : undefined;
    });
    const { code, stdout } = await quorate(...args);
    expect(stdout).toMatch(/^unavailable: 1 of 3 nodes is up; .*\n- .*a majority needs 2/);
    expect(stdout).toContain('\nnode 3 at 127.0.0.1  does not answer\n');
    expect(code).toBe(1);
  });
});
