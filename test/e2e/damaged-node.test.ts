/**
 * Damages the Raft log of one node. The other nodes must keep serving, and the damaged node is rebuilt from them,
 * either automatically or on an operator's command (ADR 0018).
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { Command, nodesIn, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/process-cluster.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
let demo: Command;

afterAll(async () => {
  demo.child.kill('SIGINT');
  await demo.exit;
  fs.rmSync(dir, { recursive: true, force: true });
});

async function run(id: number, text: string): Promise<unknown> {
  const { host, sqlPort: port } = nodesIn(dir)[id - 1] ?? { host: '', sqlPort: 0 };
  const client = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
  const [result] = await client.query(text);
  client.close();
  return result?.rows;
}

/** Flips one bit in the middle of the data in the node's first log file. */
function flipBit(node: string): void {
  const file = path.join(node, 'raft', 'log-0000000001');
  const bytes = fs.readFileSync(file);
  // The rest of the preallocated file is zeros.
  const end = bytes.indexOf(Buffer.alloc(1 << 16));
  bytes[end >> 1] = (bytes[end >> 1] ?? 0) ^ 16;
  fs.writeFileSync(file, bytes.subarray(0, end), { flag: 'r+' });
}

let ports: readonly string[];

async function start(...flags: string[]): Promise<void> {
  demo = new Command(['demo', '--data', dir, ...ports, ...flags]);
  await until(
    'the greeting',
    () => demo.output.includes('Ctrl-C'),
    () => demo.output,
  );
}

async function restartDamaged(id: number, ...flags: string[]): Promise<void> {
  demo.child.kill('SIGINT');
  expect(await demo.exit).toBe(0);
  flipBit(path.join(dir, `node${id}`));
  await start(...flags);
}

it('repairs itself, reports the repair, and then deletes the damaged data', async () => {
  const [first = 0] = await freePorts(9);
  ports = ['--sql-port', `${first}`, '--http-port', `${first + 3}`, '--peer-port', `${first + 6}`];
  await start();
  await run(1, 'create table t (id int primary key)');
  for (let i = 0; i < 10; i++) await run(1, `insert into t values (${i})`);
  await restartDamaged(2);
  expect(await run(2, 'select count(*) from t')).toEqual([['10']]);
  const status = await statusOf(nodesIn(dir)[1] ?? { host: '', httpPort: 0 });
  expect(status?.warnings.join()).toMatch(
    /rebuild its data from the other members \(the raft log is corrupt/,
  );
  expect(status?.counters.repairsLastDay).toBe(1);
  await until('room on the disk', () => !fs.existsSync(path.join(dir, 'node2', 'damaged-1')));
});

it('stays down with --self-repair off, and is rebuilt by the command that the message suggests', async () => {
  await restartDamaged(1, '--self-repair', 'off');
  expect(demo.output).toMatch(/node 1 .* exit code 2; it stays down: the raft log is corrupt/);
  expect(await run(2, 'select count(*) from t')).toEqual([['10']]);
  const [, data = ''] = /quorate rebuild --data (\S+)$/m.exec(demo.output) ?? [];
  expect(await new Command(['rebuild', '--data', data]).exit).toBe(0);
  await until('node 1 serving', async () => {
    const [node] = nodesIn(dir);
    return node === undefined ? false : (await statusOf(node))?.isReady;
  });
  expect(await run(1, 'select count(*) from t')).toEqual([['10']]);
});
